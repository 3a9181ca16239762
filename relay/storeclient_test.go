package relay

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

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
