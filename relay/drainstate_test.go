package relay

import (
	"testing"

	"github.com/outrider-dev/outrider/store"
)

func TestDrainIsReportedOncePerCommand(t *testing.T) {
	var d drainState
	d.apply(command{drain: 7})
	if !d.awaited() || d.complete() != 7 || d.awaited() || d.mayExit() {
		t.Fatalf("after a drain: %+v", d)
	}
	d.apply(command{resume: &store.Lease{}})
	if d.draining || d.awaited() {
		t.Fatalf("after resume: %+v", d)
	}
	d.apply(command{drain: 8})
	d.complete()
	d.apply(command{leave: true})
	if !d.awaited() || d.mayExit() {
		t.Fatalf("an earlier drain satisfied leave: %+v", d)
	}
	if d.complete(); !d.mayExit() {
		t.Errorf("after leave: %+v", d)
	}
}

func TestShutdownEscalates(t *testing.T) {
	var d drainState
	if d.apply(command{cancel: true}); !d.canceled || d.abandoning {
		t.Errorf("after cancel: %+v", d)
	}
	d = drainState{}
	if d.apply(command{abandon: true}); !d.canceled || !d.abandoning {
		t.Errorf("after abandon: %+v", d)
	}
}
