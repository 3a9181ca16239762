package awslogin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/outrider-dev/outrider/secret"
)

// issuer numbers its credentials, which last an hour.
type issuer struct {
	mu               sync.Mutex
	requests, issued int
	down             bool
}

func (i *issuer) fetch(context.Context) (aws.Credentials, error) {
	time.Sleep(time.Second)
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.requests++; i.down {
		return source{name: "mock"}.result(aws.Credentials{}, errors.New("down"))
	}
	i.issued++
	return aws.Credentials{AccessKeyID: fmt.Sprint(i.issued), SecretAccessKey: "key", CanExpire: true, Expires: time.Now().Add(time.Hour)}, nil
}

func TestCache(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		i := new(issuer)
		c := &cache{fetch: i.fetch}
		for _, step := range []struct {
			name             string
			after            time.Duration
			down, invalidate bool
			want             string // the key ID, or a part of the error
			waits            bool
			requests         int
		}{
			{name: "first", want: "1", waits: true, requests: 1},
			{name: "cached", after: 20 * time.Minute, want: "1", requests: 1},
			{name: "half of the lifetime", after: 11 * time.Minute, want: "1", requests: 2},
			{name: "refreshed", want: "2", requests: 2},
			{name: "refresh fails", after: 31 * time.Minute, down: true, want: "2", requests: 3},
			{name: "no immediate retry", down: true, want: "2", requests: 3},
			{name: "expired", after: 30 * time.Minute, down: true, want: "credentials expired at", waits: true, requests: 4},
			{name: "recovered", want: "3", waits: true, requests: 5},
			{name: "invalidated", invalidate: true, want: "4", waits: true, requests: 6},
			{name: "about to expire", after: time.Hour - 30*time.Second, want: "5", waits: true, requests: 7},
		} {
			time.Sleep(step.after)
			i.mu.Lock()
			i.down = step.down
			i.mu.Unlock()
			if step.invalidate {
				c.invalidate()
			}
			var callers sync.WaitGroup
			for range 3 {
				callers.Go(func() {
					start := time.Now()
					got, err := c.get(t.Context())
					ok := got.AccessKeyID == step.want || errors.Is(err, secret.ErrUnavailable) && len(step.want) > 1 && strings.Contains(err.Error(), step.want)
					if !ok || time.Since(start) > 0 != step.waits {
						t.Errorf("%s: got %q, %v after %v", step.name, got.AccessKeyID, err, time.Since(start))
					}
				})
			}
			callers.Wait()
			time.Sleep(3 * time.Second)
			synctest.Wait()
			if i.requests != step.requests || (c.lastError() != nil) != step.down {
				t.Fatalf("%s: %d requests, want %d; last error: %v", step.name, i.requests, step.requests, c.lastError())
			}
		}
	})
}

func TestCacheAbandonsASourceThatHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		defer close(release)
		c := &cache{fetch: func(context.Context) (aws.Credentials, error) {
			<-release
			return aws.Credentials{}, errors.New("late")
		}}
		start := time.Now()
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for want, ctx := range []context.Context{short, t.Context()} {
			if _, err := c.get(ctx); !errors.Is(err, secret.ErrUnavailable) || time.Since(start) != []time.Duration{time.Second, fetchTimeout}[want] {
				t.Errorf("got %v after %v", err, time.Since(start))
			}
		}
	})
}
