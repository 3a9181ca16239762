package readahead

import (
	"context"
	"errors"
	"math"
	"testing"
	"testing/synctest"
)

// count yields the numbers below n, counts them in produced, and then returns err.
func count(n int, produced *int, err error) func(context.Context, func(int) error) error {
	return func(_ context.Context, yield func(int) error) error {
		for i := range n {
			*produced++
			if err := yield(i); err != nil {
				return err
			}
		}
		return err
	}
}

func sized(bytes int) func(int) int { return func(int) int { return bytes } }

func TestItemsArriveInOrder(t *testing.T) {
	for _, n := range []int{0, 1, batchItems, 20*batchItems + 1} {
		for _, bytes := range []int{0, batchBytes / 3, 2 * queueBytes} {
			consumed := 0
			err := Run(t.Context(), count(n, new(int), nil), sized(bytes), func(i int) error {
				if i != consumed {
					t.Fatalf("item %d is %d", consumed, i)
				}
				consumed++
				return nil
			})
			if err != nil || consumed != n {
				t.Errorf("%d items of %d bytes: consumed %d, error %v", n, bytes, consumed, err)
			}
		}
	}
}

func TestQueueIsBoundedAndConsumerStopsProducer(t *testing.T) {
	for bytes, want := range map[int]int{1: (queueLength + 2) * batchItems, batchBytes: queueLength + 1, 2 * queueBytes: 2} {
		synctest.Test(t, func(t *testing.T) {
			produced, stop := 0, errors.New("stop")
			err := Run(t.Context(), count(math.MaxInt, &produced, nil), sized(bytes), func(int) error {
				synctest.Wait()
				if produced != want {
					t.Errorf("%d items of %d bytes were read ahead, want %d", produced, bytes, want)
				}
				return stop
			})
			if !errors.Is(err, stop) {
				t.Errorf("got %v, want the consumer's error", err)
			}
		})
	}
}

func TestIncompleteSequenceIsAnError(t *testing.T) {
	failure, accept := errors.New("failure"), func(int) error { return nil }
	if err := Run(t.Context(), count(1000, new(int), failure), sized(1), accept); !errors.Is(err, failure) {
		t.Errorf("got %v, want the producer's error", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Run(ctx, count(1, new(int), nil), sized(1), accept); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want cancellation", err)
	}
}
