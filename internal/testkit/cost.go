//go:build unix

package testkit

import (
	"fmt"
	"runtime/metrics"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The limits on one input of a fuzz target. The most expensive seeds take about a second.
const (
	maxAllocated = 512 << 20
	maxCPU       = 30 * time.Second
)

// LimitCost fails a fuzz target's input that allocates too much memory or takes too much CPU time.
// If the input is still running then, it panics, because the parser may never return.
//
// It measures the whole process. That suits fuzz targets, whose inputs run one at a time after all tests.
func LimitCost(t *testing.T) {
	t.Helper()
	start, done := currentCost(), make(chan struct{})
	go func() {
		for poll := time.Tick(100 * time.Millisecond); ; {
			select {
			case <-done:
				return
			case <-poll:
				if err := currentCost().since(start).check(); err != nil {
					panic(t.Name() + ": " + err.Error())
				}
			}
		}
	}()
	t.Cleanup(func() {
		close(done)
		used := currentCost().since(start)
		if t.Logf("allocated %d MiB in %v of CPU time", used.allocated>>20, used.cpu); used.check() != nil {
			t.Error(used.check())
		}
	})
}

type cost struct {
	allocated uint64
	cpu       time.Duration
}

func currentCost() cost {
	allocated := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(allocated)
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for invalid arguments
	return cost{allocated[0].Value.Uint64(), time.Duration(usage.Utime.Nano() + usage.Stime.Nano())}
}

func (c cost) since(start cost) cost { return cost{c.allocated - start.allocated, c.cpu - start.cpu} }

func (c cost) check() error {
	if c.allocated > maxAllocated || c.cpu > maxCPU {
		return fmt.Errorf("the input allocated %d MiB in %v of CPU time; the limits are %d MiB and %v", c.allocated>>20, c.cpu, maxAllocated>>20, maxCPU)
	}
	return nil
}

// Fill repeats unit as often as it fits into size bytes. It replaces each § with the number of the repetition.
func Fill(unit string, size int) string {
	if !strings.Contains(unit, "§") {
		return strings.Repeat(unit, size/len(unit))
	}
	var text strings.Builder
	for i := 0; ; i++ {
		next := strings.ReplaceAll(unit, "§", fmt.Sprint(i))
		if text.Len()+len(next) > size {
			return text.String()
		}
		text.WriteString(next)
	}
}
