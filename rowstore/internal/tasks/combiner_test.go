package tasks

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
)

func TestCombiner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var batches [][]int
		proceed, results := make(chan struct{}), make([]error, 5)
		c := combiner[int]{run: func(ctx context.Context, requests []int) {
			batches = append(batches, requests)
			select {
			case <-proceed:
			case <-ctx.Done():
				batches = append(batches, nil)
			}
		}}
		var cancels []func()
		for i := range results {
			ctx, cancel := context.WithCancel(t.Context())
			cancels = append(cancels, cancel)
			go func() { results[i] = c.do(ctx, i) }()
			synctest.Wait()
		}
		for _, i := range []int{2, 0, 1} { // a queued caller, the only caller of a batch, and one of several
			cancels[i]()
			synctest.Wait()
		}
		close(proceed)
		synctest.Wait()
		if got := fmt.Sprint(batches); got != "[[0] [] [1 3 4]]" {
			t.Errorf("batches: %s", got)
		}
		for i, err := range results {
			if errors.Is(err, context.Canceled) != (i < 3) {
				t.Errorf("request %d: %v", i, err)
			}
		}
	})
}
