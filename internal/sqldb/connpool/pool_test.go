package connpool

import (
	"context"
	"database/sql/driver"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
)

var errFull = errors.New("too many connections")

// fakeServer counts connections. A login takes 10 ms.
type fakeServer struct {
	mu                        sync.Mutex
	limit, open, most, logins int
	restarts, changes         atomic.Int64 // changes: of a connection's settings
	queues                    atomic.Bool  // logins do not end
}

func (*fakeServer) IsFull(err error) bool      { return errors.Is(err, errFull) }
func (*fakeServer) Tracker() *dbserver.Tracker { return dbserver.For("fake") }

func (s *fakeServer) Connect(ctx context.Context) (Conn, error) {
	if s.queues.Load() {
		<-ctx.Done()
		return nil, errors.Join(errQueued, ctx.Err())
	}
	time.Sleep(10 * time.Millisecond)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.limit > 0 && s.open >= s.limit {
		return nil, errFull
	}
	s.open, s.logins, s.most = s.open+1, s.logins+1, max(s.most, s.open+1)
	return &fakeConn{server: s, run: s.restarts.Load(), used: time.Now()}, nil
}

func (s *fakeServer) counts() (open, most, logins int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open, s.most, s.logins
}

// fakeConn fails after a restart of its server, and like MySQL's after AbandonedAfter without use.
type fakeConn struct {
	Conn
	server *fakeServer
	run    int64
	key    string
	used   time.Time
}

func (*fakeConn) IsValid() bool { return true }

func (c *fakeConn) ResetSession(context.Context) error {
	if time.Since(c.used) >= AbandonedAfter {
		return driver.ErrBadConn
	}
	c.used = time.Now()
	return nil
}

func (c *fakeConn) Ping(ctx context.Context) error {
	if c.run != c.server.restarts.Load() {
		return driver.ErrBadConn
	}
	return c.ResetSession(ctx)
}

func (c *fakeConn) Close() error {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	c.server.open--
	return nil
}

// fixture has a pool, whose clients are closed when the test ends.
type fixture struct {
	*testing.T
	server *fakeServer
	pool   *Pool
}

func withPool(t *testing.T, limit int, test func(fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{}
		t.Cleanup(func() {
			time.Sleep(time.Second) // for logins whose callers have taken other connections
			if open, _, _ := server.counts(); open != 0 {
				t.Errorf("%d connections are open after the last client was closed", open)
			}
		})
		test(fixture{t, server, New(server, Size{Limit: limit})})
	})
}

func (f fixture) client(class Class, key string) *Client {
	c := f.pool.Client(class, Session{Key: key, Prepare: func(_ context.Context, conn Conn, _ Class) error {
		if c, _ := conn.(*fakeConn); c.key != key {
			c.key = key
			f.server.changes.Add(1)
		}
		return nil
	}})
	f.Cleanup(c.Close)
	return c
}

// take acquires connections until a call has waited for a second, and holds them until the test ends.
func (f fixture) take(c *Client, most int) (leases []*Lease) {
	for range most {
		ctx, cancel := context.WithTimeout(f.Context(), time.Second)
		l, err := c.Acquire(ctx)
		if cancel(); errors.Is(err, ErrBusy) {
			break
		} else if err != nil {
			f.Fatal(err)
		}
		f.Cleanup(l.Release)
		leases = append(leases, l)
	}
	return leases
}

// work uses a connection for busy at each interval, for a period plus its waits.
func (f fixture) work(c *Client, period, interval, busy time.Duration) {
	for range period / (interval + busy) {
		l, err := c.Acquire(f.Context())
		if err != nil {
			f.Error(err)
			return
		}
		time.Sleep(busy)
		l.Release()
		time.Sleep(interval)
	}
}

func TestLimitsOfTheClasses(t *testing.T) {
	for _, test := range []struct{ limit, background, delivery int }{{1, 1, 0}, {2, 1, 1}, {3, 1, 2}, {6, 3, 3}} {
		withPool(t, test.limit, func(f fixture) {
			background, delivery := f.take(f.client(Background, "ops"), 99), f.take(f.client(Delivery, "events"), 99)
			renewals, dedicated := f.take(f.client(Renewal, "tasks"), 99), f.take(f.client(Dedicated, "events"), 2)
			if len(background) != test.background || len(delivery) != test.delivery || len(renewals) != 1 || len(dedicated) != 2 {
				f.Errorf("limit %d: %d for background work, then %d for delivery, %d for renewals and %d dedicated",
					test.limit, len(background), len(delivery), len(renewals), len(dedicated))
			}
		})
	}
}

func TestTasksLeaveAConnectionForDelivery(t *testing.T) {
	orders := [][]Class{{Tasks, Background, Renewal}, {Background, Renewal, Tasks}, {Renewal, Tasks, Background}, {Background, Tasks, Renewal}}
	for _, limit := range []int{2, 3, 6} {
		for _, order := range orders {
			withPool(t, limit, func(f fixture) {
				workers, held := f.client(Tasks, "tasks"), map[Class]int{}
				for _, class := range order {
					ctx, cancel := context.WithTimeout(As(f.Context(), class), time.Second)
					for l, err := workers.Acquire(ctx); err == nil; l, err = workers.Acquire(ctx) {
						f.Cleanup(l.Release)
						held[class]++
					}
					cancel()
				}
				if len(f.take(f.client(Delivery, "events"), 1)) == 0 {
					f.Errorf("limit %d, order %v: no connection for the relay after %v", limit, order, held)
				}
				if limit > 2 && held[Renewal] == 0 || order[1] == Tasks && order[0] == Background && held[Tasks] == 0 {
					f.Errorf("limit %d, order %v: the workers got only %v", limit, order, held)
				}
			})
		}
	}
}

func TestRenewalsComeFirst(t *testing.T) {
	withPool(t, 2, func(f fixture) {
		c := f.client(Delivery, "")
		held := f.take(c, 2)
		f.take(f.client(Renewal, ""), 1)
		served := make(chan Class, 3)
		for _, class := range []Class{Background, Delivery, Renewal} {
			go func() {
				if l, err := c.Acquire(As(f.Context(), class)); err == nil {
					served <- class
					l.Release()
				}
			}()
			time.Sleep(time.Second)
		}
		held[0].Release()
		if order := [3]Class{<-served, <-served, <-served}; order != [3]Class{Renewal, Background, Delivery} {
			f.Errorf("order = %v", order)
		}
		synctest.Wait()
	})
}

func TestPoolFollowsTheLoad(t *testing.T) {
	withPool(t, 6, func(f fixture) {
		events, tasks, pauses, ops := f.client(Delivery, "events"), f.client(Delivery, "tasks"), f.client(Delivery, "ops"), f.client(Background, "ops")
		var running sync.WaitGroup
		const period = 10 * time.Minute
		running.Go(func() { f.work(events, period, 25*time.Millisecond, 2*time.Millisecond) })
		running.Go(func() { f.work(tasks, period, 50*time.Millisecond, 2*time.Millisecond) })
		// A delivery that meets background work takes another connection. The intervals differ, because
		// with the test's exact clock, two jobs that met once would otherwise meet every second.
		for range 2 {
			running.Go(func() { f.work(pauses, period, time.Second, 2*time.Millisecond) })
			running.Go(func() { f.work(ops, period, 937*time.Millisecond, 2*time.Millisecond) })
			running.Go(func() { f.work(ops, period, time.Minute, 30*time.Millisecond) })
		}
		for range 20 {
			running.Go(func() { f.work(events, 3*time.Second, 0, 5*time.Millisecond) })
		}
		time.Sleep(time.Minute)
		open, most, logins := f.server.counts()
		if open != DefaultResident || most < 6 || most > 7 {
			f.Errorf("%d connections under load, and %d afterwards", most, open)
		}
		changes := f.server.changes.Load()
		running.Wait()
		if changes = f.server.changes.Load() - changes; changes > int64(period/(10*time.Second)) {
			f.Errorf("%d changes of settings without load", changes)
		}
		time.Sleep(period) // without any use
		f.take(events, DefaultResident)
		if _, _, later := f.server.counts(); later != logins {
			f.Errorf("%d logins without load", later-logins)
		}
	})
}

func TestFullServer(t *testing.T) {
	withPool(t, 6, func(f fixture) {
		f.server.limit = 4
		c := f.client(Delivery, "")
		for _, l := range f.take(c, 99) {
			l.Release()
		}
		if r := c.Refusal(); r.Open != 4 || r.Message != errFull.Error() || c.Capacity() != 3 {
			f.Errorf("refusal = %+v, capacity = %d", r, c.Capacity())
		}
		lock, work, renewals := f.take(f.client(Dedicated, ""), 1), f.take(c, 99), f.take(f.client(Renewal, ""), 99)
		if len(lock) != 1 || len(work) != 2 || len(renewals) != 1 {
			f.Errorf("%d dedicated connections, %d for delivery, and %d for renewals", len(lock), len(work), len(renewals))
		}
		f.server.limit = 0
		time.Sleep(refusalPause)
		if more := f.take(c, 99); len(more) != 4 || !c.Refusal().At.IsZero() {
			f.Errorf("after the limit was raised: %d more connections, refusal = %+v", len(more), c.Refusal())
		}
	})
}

func TestRefusalOfTheFirstConnectionIsAnError(t *testing.T) {
	withPool(t, 6, func(f fixture) {
		f.server.limit = 1
		f.take(f.client(Dedicated, ""), 1)
		if _, err := f.client(Delivery, "").Acquire(f.Context()); !errors.Is(err, errFull) {
			f.Errorf("error = %v", err)
		}
	})
}

// database/sql makes only three attempts, so it must not get each of the broken connections in turn.
func TestRestartCostsOneAttempt(t *testing.T) {
	withPool(t, 6, func(f fixture) {
		c := f.client(Delivery, "")
		for _, l := range f.take(c, 6) {
			l.Release()
		}
		db := c.OpenDB()
		defer db.Close()
		f.server.restarts.Add(1)
		first, second := db.PingContext(f.Context()), db.PingContext(f.Context())
		if open, _, logins := f.server.counts(); !errors.Is(first, driver.ErrBadConn) || second != nil || open != 1 || logins != 7 {
			f.Errorf("errors: %v, %v; %d connections after %d logins", first, second, open, logins)
		}
	})
}

func TestRandomUseStaysWithinTheLimit(t *testing.T) {
	withPool(t, 3, func(f fixture) {
		var running sync.WaitGroup
		for seed := range uint64(12) {
			random, c := rand.New(rand.NewPCG(seed, 1)), f.client(Class(seed%3), string(rune('a'+seed%4)))
			running.Go(func() {
				for range 300 {
					ctx, cancel := context.WithTimeout(f.Context(), time.Duration(random.IntN(200))*time.Millisecond)
					l, err := c.Acquire(ctx)
					if cancel(); err == nil {
						time.Sleep(time.Duration(random.IntN(50)) * time.Millisecond)
						l.end(random.IntN(10) > 0)
					}
					if random.IntN(50) == 0 {
						c.Reset()
					}
				}
			})
		}
		running.Wait()
		if _, most, _ := f.server.counts(); most != 4 || len(f.take(f.client(Delivery, ""), 99)) != 3 {
			f.Errorf("up to %d connections were open, and %v are in use", most, f.pool.inUse)
		}
	})
}
