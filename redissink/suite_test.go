package redissink

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
)

func connect(t *testing.T, address string) *redis.Client {
	t.Helper()
	c := redis.NewClient(&redis.Options{Addr: address, DialTimeout: testkit.Patience, ReadTimeout: testkit.Patience})
	t.Cleanup(func() { c.Close() })
	return c
}

// stream is the name of one that is gone when the test has ended.
func stream(t *testing.T, c *redis.Client) string {
	t.Helper()
	name := fmt.Sprintf("outrider-test-%016x", rand.Uint64())
	t.Cleanup(func() { c.Del(context.WithoutCancel(t.Context()), name) })
	return name
}

func read(t *testing.T, c *redis.Client, stream string, n int) []sinktest.Arrived {
	t.Helper()
	var entries []redis.XMessage
	testkit.Eventually(t, func() (err error) {
		if entries, err = c.XRange(t.Context(), stream, "-", "+").Result(); err != nil {
			t.Fatal(err)
		}
		if len(entries) < n {
			return fmt.Errorf("%s holds %d entries, want %d", stream, len(entries), n)
		}
		return nil
	})
	out := make([]sinktest.Arrived, len(entries))
	for i, e := range entries {
		h := map[string]string{}
		for name, v := range e.Values {
			h[name] = v.(string)
		}
		out[i] = sinktest.Arrived{Place: stream, ID: h["id"], Payload: []byte(h["payload"]), Headers: h}
		out[i].Key, out[i].HasKey = h["key"]
		delete(h, "key")
		delete(h, "payload")
	}
	return out
}

func open(t *testing.T, cfg Config) *Sink {
	t.Helper()
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSuite(t *testing.T) {
	address := testdb.Redis(t)
	sinktest.Run(t, sinktest.Harness{ChecksLease: true, New: func(t *testing.T) sinktest.Env {
		network, c := sinktest.NewNetwork(), connect(t, address)
		return sinktest.Env{
			Open: func(t *testing.T) sink.Sink {
				return open(t, Config{Addresses: []string{address}, Timeout: 10 * time.Second, dial: network.Dial})
			},
			Place: stream(t, c), OtherPlace: stream(t, c),
			Refusing: func(t *testing.T) string {
				key := stream(t, c)
				if err := c.Set(t.Context(), key, "not a stream", 0).Err(); err != nil {
					t.Fatal(err)
				}
				return key
			},
			Stall: network.Stall, Left: network.Left, Break: network.Break,
			Read: func(t *testing.T, place string, n int) []sinktest.Arrived { return read(t, c, place, n) },
		}
	}})
}
