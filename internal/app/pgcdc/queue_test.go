package pgcdc

import (
	"slices"
	"testing"
	"testing/synctest"
)

func TestQueueLimits(t *testing.T) {
	type write struct{ rows, committed int }
	for name, test := range map[string]struct {
		transactions []int
		payloadBytes int
		want         []write
	}{
		"whole transactions": {[]int{900, 900, 900, 900, 900}, 1, []write{{1800, 1800}, {1800, 1800}, {900, 900}}},
		"many events":        {[]int{10, 4500, 10}, 1, []write{{10, 10}, {2000, 0}, {2000, 0}, {510, 4510}}},
		"large events":       {[]int{3, 1, 1}, queueBytes / 2, []write{{2, 0}, {1, 3}, {1, 1}, {1, 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, e := newQueue(position{}), &event{payload: make([]byte, test.payloadBytes)}
				go func() {
					for _, events := range test.transactions {
						for range events {
							q.add(e)
						}
						q.advance(position{})
					}
				}()
				var got []write
				for {
					synctest.Wait()
					b := q.take(nil)
					if len(b.rows) == 0 {
						break
					}
					got = append(got, write{len(b.rows) / len(e.appendRow(nil)), b.counts.events})
				}
				if !slices.Equal(got, test.want) {
					t.Errorf("writes = %v, want %v", got, test.want)
				}
			})
		})
	}
}
