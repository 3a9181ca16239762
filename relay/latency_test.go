package relay

import (
	"fmt"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/memstore"
)

// However little may be held back, and however many bursts there are: what waits
// for something to be settled is asked for when that is, and no poll is waited for.
func TestNothingWaitsForAPoll(t *testing.T) {
	costly(t)
	for _, rows := range []bool{false, true} {
		for _, exceptions := range []int{1, 3, -1} {
			for _, records := range []int{1, 2, 50} {
				t.Run(fmt.Sprintf("rows %v, %d exceptions, claims of %d", rows, exceptions, records), func(t *testing.T) {
					inWorld(t, memsink.Config{}, func(w *world) {
						w.store = memstore.New(memstore.Config{NoFanOut: rows, NoSequences: rows})
						r := w.start(func(c *Config) { c.MaxRecords, c.KeyShare, c.MaxExceptions = records, 1, exceptions })
						time.Sleep(time.Second)
						for round := range 4 {
							var keys []string
							for i := range 60 {
								keys = append(keys, fmt.Sprint(i*i/3%5))
							}
							w.add(keys...)
							from := time.Now()
							w.wait(60*(round+1), time.Minute)
							if took := time.Since(from); took > 100*time.Millisecond {
								t.Errorf("round %d took %v of virtual time", round, took)
							}
							time.Sleep(300 * time.Millisecond)
						}
						r.end()
					})
				})
			}
		}
	}
}
