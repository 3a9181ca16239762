package ops

import (
	"testing"
	"time"
)

func TestListenerForgetsATypeThatNoInstanceHasHadForAWeek(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	both := Listener{Destination: "mail", Types: []string{"Placed", "Paid"}}
	var record listenerRecord
	record.declare(both, now)
	record.declare(Listener{Types: []string{"Placed"}}, now)

	record.forget(now.Add(typeMemory))
	if err := record.check(both); err != nil {
		t.Errorf("a rollback within the week is refused: %v", err)
	}
	record.forget(now.Add(typeMemory + time.Second))
	if err := record.check(both); err == nil {
		t.Error("a type that returns after the week would get all events of that time without saying so")
	}
}
