//go:build unix

package testkit

import (
	"runtime"
	"testing"
)

func TestCostCountsAllocations(t *testing.T) {
	start := currentCost()
	runtime.KeepAlive(make([]byte, maxAllocated+1))
	if currentCost().since(start).check() == nil {
		t.Error("an allocation above the limit is accepted")
	}
	if (cost{cpu: maxCPU + 1}).check() == nil || (cost{maxAllocated, maxCPU}).check() != nil {
		t.Error("the limit on CPU time is not applied")
	}
}
