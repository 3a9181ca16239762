package ops_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
)

var pauser = ops.Actor{Name: "oncall"}

// pauseService has the destination "main" in its configuration.
func (f *fixture) pauseService(log *slog.Logger) *ops.Service {
	s, err := ops.NewService(ops.ServiceConfig{Store: f.store, DB: f.db, Dialect: f.dialect, Logger: log,
		Doctor: ops.DoctorConfig{Destinations: []ops.DoctorDestination{{Name: "main"}}}})
	f.check(err)
	return s
}

// namedRelay runs a relay for "main". It follows the pauses of s, unless s is nil.
func (f *fixture) namedRelay(name string, s *ops.Service) (r *relay.Relay, stop func()) {
	r = f.steadyRelay(relay.Config{Name: name, Store: f.store, Logger: slog.New(slog.DiscardHandler),
		Destinations: []relay.Destination{{Name: "main", Sink: memsink.New(memsink.Config{})}}})
	return r, f.background(func(ctx context.Context) {
		if s != nil {
			defer s.FollowRelayPauses(ctx, r)()
		}
		_ = r.Run(ctx) // the tests wait for its health
	})
}

func (f *fixture) confirmation(s *ops.Service) *ops.PauseConfirmation {
	list, err := s.PausedDestinations(f.Context())
	f.check(err)
	return list[0].Confirmation
}

func TestPauseNamesRelaysThatDoNotFollowIt(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		s := f.pauseService(nil)
		following, _ := f.namedRelay("shared", s)
		twin, stopTwin := f.namedRelay("shared", nil)
		old, stopOld := f.namedRelay("old", nil)
		testkit.Until(f, "the relays run", func() bool { return following.Health().Running && twin.Health().Running && old.Health().Running })

		result, err := s.PauseDestination(f.Context(), pauser, ops.PauseRequest{Destination: "main"})
		f.check(err)
		equal(f, "confirmed", result.Confirmation.Confirmed, false)
		testkit.Until(f, "one relay confirms", func() bool { return len(f.confirmation(s).ConfirmedBy) == 1 })
		doubts := strings.Join(f.confirmation(s).Doubts(), "\n")
		equal(f, doubts, strings.Count(doubts, "relay old has not confirmed")+strings.Count(doubts, "relay shared has not confirmed"), 2)

		status, err := s.Status(f.Context(), ops.StatusRequest{})
		f.check(err)
		equal(f, "processes", len(status.Processes), 3)
		equal(f, "without a report", status.Processes[0], ops.Process{Name: "old", Kind: "relay"})
		equal(f, "has a version", status.Processes[1].Version != "", true)

		stopTwin()
		stopOld()
		testkit.Until(f, "the pause is confirmed", func() bool { return f.confirmation(s).Confirmed })
	})
}

func TestPauseBeforeTheFirstStart(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		log := &lockedLog{}
		s := f.pauseService(slog.New(slog.NewTextHandler(log, nil)))
		f.enqueue(3)
		_, err := s.PauseDestination(f.Context(), pauser, ops.PauseRequest{Destination: "other"})
		equal(f, "an unknown name is refused", errors.Is(err, ops.ErrNotFound), true)
		_, err = s.PauseDestination(f.Context(), pauser, ops.PauseRequest{Destination: "main"})
		f.check(err)

		f.exec(`alter table outbox_pauses rename column reason to unreadable`)
		r, _ := f.namedRelay("first", s)
		testkit.Until(f, "the read fails", func() bool { return log.contains("nothing is sent until") })
		equal(f, "running before the pauses are known", r.Health().Running, false)
		f.exec(`alter table outbox_pauses rename column unreadable to reason`)
		testkit.Until(f, "the relay confirms", func() bool { return len(f.confirmation(s).ConfirmedBy) == 1 && r.Health().Destinations[0].Leases > 0 })
		equal(f, "delivered", r.Health().Destinations[0].Delivered, 0)

		_, err = s.ResumeDestination(f.Context(), pauser, ops.PauseRequest{Destination: "main"})
		f.check(err)
		testkit.Until(f, "the backlog is sent", func() bool { return r.Health().Destinations[0].Delivered == 3 })
	})
}

type lockedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lockedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lockedLog) contains(s string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), s)
}
