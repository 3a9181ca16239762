package pgstore_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/store"
)

// rung counts the notifications of a Watch that runs until the test ends.
func rung(t *testing.T, s *pgstore.Store) chan struct{} {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	out := make(chan struct{}, 1)
	go func() {
		defer close(done)
		_ = s.Watch(ctx, func() {
			select {
			case out <- struct{}{}:
			default:
			}
		})
	}()
	t.Cleanup(func() { cancel(); <-done })
	return out
}

func heard(t *testing.T, c chan struct{}, what string) {
	t.Helper()
	select {
	case <-c:
	case <-time.After(time.Minute):
		t.Fatal("nothing was heard of " + what)
	}
}

const oneEvent = `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload, event_key)
	values ('order', '1', 'Placed', '{}', null)`

func TestWatchHearsCommits(t *testing.T) {
	s, db := open(t, pgstore.Config{})
	c := rung(t, s)
	for range 5 {
		if _, err := db.Exec(oneEvent); err != nil {
			t.Fatal(err)
		}
		heard(t, c, "a commit")
	}
}

// The flag is up while everybody sleeps, and a transaction that was open when
// it went up is heard though its trigger may have looked before.
func TestDoorbell(t *testing.T) {
	s, db := open(t, pgstore.Config{Doorbell: true, BusyPoll: 100 * time.Microsecond, IdlePoll: time.Millisecond})
	ctx := context.Background()
	for range 2 { // idempotent
		if err := migrate.Doorbell(ctx, db, true); err != nil {
			t.Fatal(err)
		}
	}
	c := rung(t, s)
	asleep := func() {
		t.Helper()
		testkit.Until(t, "the flag to be raised", func() bool {
			var up bool
			if err := db.QueryRow(`select last_value = 2 from outbox_doorbell`).Scan(&up); err != nil {
				t.Fatal(err)
			}
			return up
		})
	}
	for range 3 {
		asleep()
		select {
		case <-c: // of the round before
		default:
		}
		if _, err := db.Exec(oneEvent); err != nil {
			t.Fatal(err)
		}
		heard(t, c, "a commit")
	}
	tx, err := db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := tx.Exec(oneEvent); err != nil {
		t.Fatal(err)
	}
	asleep()
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	heard(t, c, "a transaction that was open when the flag went up")
	if err := migrate.Doorbell(ctx, db, false); err != nil {
		t.Fatal(err)
	}
	_, err = s.Join(ctx, store.JoinParams{Relay: "r", TTL: time.Minute, Grace: time.Second})
	if err == nil || !strings.Contains(outrider.Hint(err), "migrate doorbell on") {
		t.Errorf("join without the trigger: %v, hint %q", err, outrider.Hint(err))
	}
}

// While events arrive, the poll that announces one has also read its preview.
func TestPollReadsThePreview(t *testing.T) {
	s, db := open(t, pgstore.Config{})
	session, err := s.Join(t.Context(), store.JoinParams{TTL: time.Hour, Grace: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	defer session.Leave(t.Context()) //nolint:errcheck // the database is dropped after the test
	previewer := session.(store.StreamSession)
	if _, err := previewer.Preview(t.Context(), 10); err != nil {
		t.Fatal(err)
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	var polled atomic.Pointer[store.Preview]
	ctx, stop := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	defer watching.Wait()
	defer stop()
	watching.Go(func() {
		_ = s.Watch(ctx, func() {
			p, err := previewer.Preview(canceled, 10) // it fails if it needs a query
			if err == nil {
				polled.Store(&p)
			} else {
				_, _ = previewer.Preview(ctx, 10)
			}
		})
	})
	testkit.Until(t, "a preview that needs no query", func() bool {
		if _, err := db.Exec(oneEvent); err != nil {
			t.Fatal(err)
		}
		return polled.Load() != nil
	})
	if p := polled.Load(); len(p.Events) == 0 || p.Events[0].Type != "Placed" {
		t.Errorf("the preview is %+v", p)
	}
}
