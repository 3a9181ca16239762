package task

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

func TestResultAfterTimeout(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		result func(error) error
		want   string
	}{
		{Reject, "FAILED 1 0s"},
		{func(err error) error { return RetryAfter(err, time.Hour) }, "PENDING 1 1h0m0s"},
		{func(err error) error { return Postpone(err, time.Hour) }, "PENDING 1 1h0m0s"},
		{func(err error) error { return HoldType(err, time.Hour) }, "PENDING 1 1h0m0s"},
		{func(error) error { return Postpone(errors.New("job 7"), time.Hour) }, "PENDING 0 1h0m0s"},
	} {
		for _, timeout := range []time.Duration{time.Second, time.Hour} { // the claim ends before the second
			for _, errorOf := range []func(context.Context) error{context.Context.Err, context.Cause} {
				var o store.Outcome
				runFor(t, numbered(1, "a"), 2*time.Minute, func(ctx context.Context, _ *store.Task) error {
					<-ctx.Done()
					if err := (&url.Error{Err: context.Cause(ctx)}); !errors.Is(err, context.DeadlineExceeded) || !os.IsTimeout(err) {
						t.Errorf("%v is no standard timeout", err)
					}
					return test.result(fmt.Errorf("job 7: %w", errorOf(ctx)))
				}, func(c *Config) {
					c.Timeout = timeout
					c.Ended = func(_ *store.Task, ended store.Outcome, _ time.Duration) { o = ended }
				})
				if fmt.Sprint(o.State, o.Attempts, o.Due) != test.want || !strings.HasPrefix(o.Message, "the task timed out") || !strings.Contains(o.Message, "job 7") {
					t.Errorf("the outcome is %+v, want %s", o, test.want)
				}
			}
		}
	}
}

func TestLongTaskSucceedsByDefault(t *testing.T) {
	t.Parallel()
	q, finished := numbered(1, "a"), 0
	q.renew = func() (time.Time, error) { return time.Now().Add(time.Minute), nil }
	runFor(t, q, time.Hour, func(ctx context.Context, _ *store.Task) error {
		if pause(ctx, 59*time.Minute) {
			finished++
		}
		return ctx.Err()
	}, func(c *Config) { c.Timeout = 0 })
	if finished != 1 {
		t.Errorf("the handler has finished %d times", finished)
	}
}
