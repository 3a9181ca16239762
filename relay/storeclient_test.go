package relay

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// scriptedSession answers each Commit with the next error that it receives.
type scriptedSession struct {
	store.Session
	errs chan error
}

func (s scriptedSession) Commit(context.Context, store.CommitParams) error { return <-s.errs }

func TestCommitIsRetriedUntilItIsAnswered(t *testing.T) {
	for _, answer := range []error{nil, store.ErrFenced} {
		synctest.Test(t, func(t *testing.T) {
			_, ws := testBreaker(t, 1)
			session, c := scriptedSession{errs: make(chan error)}, &commit{}
			s := &storeClient{relay: ws[0].relay, dest: ws[0].dest, session: session, mailbox: newMailbox()}
			defer s.close()
			s.startCommit(t.Context(), t.Context(), c)
			session.errs <- errors.New("connection reset")
			synctest.Wait()
			if !s.commitFailing.Load() || s.mailbox.receive().commit != nil {
				t.Error("the error ended the commit, or does not stop the sending")
			}
			session.errs <- answer
			<-s.mailbox.waker
			if s.commitFailing.Load() || s.mailbox.receive().commit != c || !errors.Is(c.err, answer) {
				t.Errorf("after the answer %v: error %v", answer, c.err)
			}
		})
	}
}

// slowSession needs the same time for each Commit, and records how long each was allowed to take.
type slowSession struct {
	store.Session
	needs    time.Duration
	timeouts []time.Duration
}

func (s *slowSession) Commit(ctx context.Context, _ store.CommitParams) error {
	deadline, _ := ctx.Deadline()
	s.timeouts = append(s.timeouts, time.Until(deadline))
	sleep(ctx, s.needs)
	return ctx.Err()
}

func TestSlowCommitFinishes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, ws := testBreaker(t, 1)
		ttl := ws[0].relay.cfg.LeaseTTL
		session := &slowSession{needs: 3 * ttl}
		s := &storeClient{relay: ws[0].relay, dest: ws[0].dest, session: session}
		ctx, cancel := context.WithTimeout(t.Context(), 20*ttl)
		defer cancel()
		for range 2 {
			session.timeouts = nil
			err := s.commit(ctx, store.CommitParams{})
			if want := []time.Duration{ttl, 2 * ttl, 4 * ttl}; err != nil || !slices.Equal(session.timeouts, want) {
				t.Fatalf("error %v after the timeouts %v, want %v", err, session.timeouts, want)
			}
		}
	})
}
