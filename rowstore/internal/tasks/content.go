package tasks

import (
	"database/sql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// content identifies the message in a task's row.
type content struct {
	fingerprint int64
	text        string // the input of the fingerprint, on SQLite
}

// contentGuard distinguishes the application's changes to a running task from those of triggers
// that the worker's own updates fire.
type contentGuard struct{ m *mapping.Mapping }

// read returns nothing unless changes are tracked.
func (g contentGuard) read(t *state.Tx, claims []*claim) (map[mapping.SortKey]content, error) {
	m := g.m
	if !m.Fingerprint.Tracked || len(claims) == 0 {
		return nil, nil
	}
	var row content
	found, scanner := make(map[mapping.SortKey]content, len(claims)), m.Keys.Scanner()
	dest := scanner.Dest(&row.fingerprint)
	if m.Kind() == outrider.SQLite {
		dest = scanner.Dest(&row.text)
	}
	in, args := m.Keys.In(keysOf(claims))
	err := t.Rows(func(r *sql.Rows) error {
		err := r.Scan(dest...)
		if m.Kind() == outrider.SQLite {
			row.fingerprint = mapping.HashText(row.text)
		}
		found[m.Keys.IDKey(scanner.Key())] = row
		return err
	}, `select `+m.Keys.Columns()+`, `+m.Fingerprint.Stored+` from `+m.ByID+` where `+in, args...)
	return found, err
}

// afterClaim records the content of new claims. Their rows have been locked since they were read.
func (g contentGuard) afterClaim(t *state.Tx, claims []*claim) error {
	found, err := g.read(t, claims)
	if found == nil || err != nil {
		return err
	}
	for _, c := range claims {
		row := found[g.m.Keys.IDKey(c.row.Key)]
		c.row.Fingerprint = row.fingerprint
		c.content.Store(&row)
	}
	return nil
}

// ignoringUpdate runs update on locked tasks, so that what a trigger writes is not a change.
func (g contentGuard) ignoringUpdate(t *state.Tx, claims []*claim, update func() error) error {
	before, err := g.read(t, claims)
	if err != nil {
		return err
	}
	if err := update(); err != nil || before == nil {
		return err
	}
	after, err := g.read(t, claims)
	if err != nil {
		return err
	}
	for _, c := range claims {
		if id := g.m.Keys.IDKey(c.row.Key); before[id] == *c.content.Load() {
			c.content.Store(new(after[id]))
		}
	}
	return nil
}

// unchanged returns a further condition that a row holds what its handler received.
func (g contentGuard) unchanged(c *claim) (string, []any) {
	switch f := g.m.Fingerprint; {
	case !f.Tracked:
		return ``, nil
	case g.m.Kind() == outrider.SQLite:
		return ` and ` + f.Stored + ` = ?`, []any{c.content.Load().text}
	default:
		same, args := f.In([]int64{c.content.Load().fingerprint})
		return ` and ` + same, args
	}
}
