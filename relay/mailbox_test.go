package relay

import (
	"slices"
	"testing"
)

func TestMailboxDeliversEachMessageOnce(t *testing.T) {
	m, f, c := newMailbox(), &fetch{}, &commit{}
	m.sendCommand(command{drain: 1})
	m.sendCommand(command{leave: true})
	m.announceEvents()
	m.sendCommit(c)
	if !m.sendFetch(f) || len(m.waker) != 1 {
		t.Fatal("the fetch was refused, or the worker was not woken")
	}
	in := m.receive()
	if !slices.Equal(in.commands, []command{{drain: 1}, {leave: true}}) || in.fetch != f || in.commit != c || !in.newEvents {
		t.Errorf("received %+v", in)
	}
	if in := m.receive(); in.commands != nil || in.fetch != nil || in.commit != nil || in.newEvents {
		t.Errorf("received again: %+v", in)
	}
}

// Exactly one side must release the budget of a fetch that completes while the worker exits.
func TestClosedMailboxRefusesFetches(t *testing.T) {
	m, f := newMailbox(), &fetch{}
	m.sendFetch(f)
	if m.close() != f {
		t.Error("close did not return the unreceived fetch")
	}
	if m.sendFetch(&fetch{}) {
		t.Error("a closed mailbox accepted a fetch")
	}
}
