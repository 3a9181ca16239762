package tasks

import (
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

func (g contentGuard) read(t *state.Tx, c *claim) (*content, error) {
	in, args := g.m.Keys.In(c.keys())
	query, found := `select `+g.m.Fingerprint.Stored+` from `+g.m.ByID+` where `+in, &content{}
	if g.m.Kind() != outrider.SQLite {
		return found, t.Row([]any{&found.fingerprint}, query, args...)
	}
	err := t.Row([]any{&found.text}, query, args...)
	found.fingerprint = mapping.HashText(found.text)
	return found, err
}

// afterClaim records the content of a new claim. The row has been locked since it was read.
func (g contentGuard) afterClaim(t *state.Tx, c *claim) error {
	if !g.m.Fingerprint.Tracked {
		return nil
	}
	found, err := g.read(t, c)
	c.row.Fingerprint = found.fingerprint
	c.content.Store(found)
	return err
}

// ignoringUpdate runs update on a locked task, so that what a trigger writes is not a change.
func (g contentGuard) ignoringUpdate(t *state.Tx, c *claim, update func() error) error {
	if !g.m.Fingerprint.Tracked {
		return update()
	}
	before, err := g.read(t, c)
	if err != nil {
		return err
	}
	if err := update(); err != nil || *before != *c.content.Load() {
		return err
	}
	after, err := g.read(t, c)
	if err == nil {
		c.content.Store(after)
	}
	return err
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
