package state

import (
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/rowstore/internal/catalog"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// DefaultTaskDestination is the destination of a task table before a worker has registered one.
const DefaultTaskDestination = "tasks"

// ErrInspectOnly refuses a relay or worker on a store that is open for operator commands.
var ErrInspectOnly = outrider.WithHint(errors.New("the store is open for operator commands only"), "open it without Inspect to run a relay or task worker")

// Sources writes the table's row in {sources}. It holds the destination's name, the outbox's random
// number, from which event IDs are derived, and a counter of operator changes.
type Sources struct {
	// Expected is the destination that operators see until one is registered. Its Name can be empty.
	Expected store.Destination

	m    *mapping.Mapping
	done *DoneTable
}

// Register records the destination unless one is recorded, and returns the outbox's number.
func (s *Sources) Register(t *Tx, d store.Destination) (number int64, err error) {
	if t.DB.Stateless() {
		return 0, ErrInspectOnly
	}
	source, proposed := s.m.Source, rowid.NewNumber(!s.m.Builtin)
	// This statement locks the row until the transaction ends.
	_, err = t.Exec(`insert into {sources} (source, destination, number) values (?, ?, ?)`+t.Upsert(`source`, `source`), source, d.Name, proposed)
	if err != nil {
		return 0, err
	}
	var registered string
	var leases int
	err = t.Row([]any{&number, &registered, &leases}, `
		select number, destination, (select count(*) from {leases} l where l.source = s.source) from {sources} s where source = ?`, source)
	switch {
	case err != nil:
		return 0, err
	case registered != d.Name:
		return 0, s.errOtherDestination(t, registered, d.Name)
	case leases == 0:
		_, err = t.Exec(`insert into {leases} (source, lanes) values (?, -1)`, source)
	}
	if err == nil && number == proposed && s.m.Delivered == mapping.ByNote && d.FromNow { // nothing shows which rows were delivered before
		err = s.done.excludeAll(t)
	}
	return number, err
}

// CheckRegister returns the error with which Register would refuse the role or one of some destinations.
// It needs a transaction that can write, but its statements affect no row.
func (s *Sources) CheckRegister(t *Tx, destinations []string) error {
	for _, statement := range []string{
		`insert into {sources} (source, destination, number) select source, destination, number from {sources} where 1 = 0`,
		`update {sources} set source = source where 1 = 0`,
		`update {leases} set source = source where 1 = 0`,
	} {
		if _, err := t.Exec(statement); err != nil {
			return err
		}
	}
	var registered string
	if err := t.Row([]any{&registered}, `select coalesce(max(destination), '') from {sources} where source = ?`, s.m.Source); err != nil {
		return err
	}
	for _, name := range destinations {
		if registered != "" && registered != name {
			return s.errOtherDestination(t, registered, name)
		}
	}
	return nil
}

func (s *Sources) errOtherDestination(t *Tx, registered, name string) error {
	prefix, err := catalog.StatePrefix(t, t.Dialect, t.DB.Prefix)
	if err != nil {
		return err
	}
	return outrider.WithHint(fmt.Errorf("this outbox serves %q, not %q", registered, name),
		"keep that destination, which maintains the table's status; to add another, list both for one source and run outrider migrate up. Only if the destination was renamed, run: "+
			"update "+prefix+"sources set destination = "+t.Literal(name)+" where source = "+t.Literal(s.m.Source))
}

// wakeRelays makes polling relays read the table after the transaction commits.
func (s *Sources) wakeRelays(t *Tx) error {
	_, err := t.Exec(`update {sources} set changes = changes + 1 where source = ?`, s.m.Source)
	return err
}

// Announce stores the overrides of rows that an operator has changed, and wakes the relays.
func (o *Outbox) Announce(t *Tx, changed []mapping.SortKey, overrides map[string]store.Override) error {
	if len(changed) == 0 {
		return nil
	}
	if err := o.Flags.putOverrides(t, changed, overrides); err != nil {
		return err
	}
	return o.Sources.wakeRelays(t)
}
