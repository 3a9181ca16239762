package sqlitestore_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/storetest"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// clock is set by the test.
type clock struct {
	mu  sync.Mutex
	now time.Time
}

func newClock() *clock { return &clock{now: time.Now().Truncate(time.Microsecond)} }

func (c *clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *clock) Advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}

// The suite once more, to the nanosecond.
func TestStreamByClock(t *testing.T) {
	storetest.Run(t, storetest.Harness{
		OneWriter: true, Binary: true, ChangesScheduled: true, DistinguishesReleases: true, ReportsClaims: true,
		Open: func(t testing.TB) *storetest.Outbox {
			testkit.Sample(t, 13, "TestStream, and of SetClock in memstore", "/Lease/", "/Delayed/")
			c := newClock()
			c.Advance(time.Hour) // created_at comes from the real clock, which must not overtake this one
			db := makeDB(t)
			db.clock = c
			return &storetest.Outbox{
				Store:     open(t, sqlitestore.Config{Path: db.path, Now: c.Now}),
				Begin:     db.begin,
				Kill:      func(_ testing.TB, s store.Session) { sqlitestore.Kill(s) },
				Advance:   c.Advance,
				SetNextID: db.setNextID,
			}
		},
	})
}

func open(t testing.TB, cfg sqlitestore.Config) store.Store {
	t.Helper()
	s, err := sqlitestore.OpenStream(context.Background(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}
