package main

import (
	"context"
	"embed"
	"strings"
	"text/template"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/sink"
)

// A history is 30 days old. In each 1,000 events, those numbered 1 to 10 are FAILED, and
// each key has two events that are 500 apart.
const (
	blockEvery = 2000 // events for each FAILED event that blocks its successor
	backlog    = 1000 // new events after the history
	retention  = 14 * 24 * time.Hour
)

//go:embed *.sql
var scripts embed.FS

// historyParams are the parameters of a script.
type historyParams struct {
	Events, BlockEvery int
	ReadOnly           bool
}

// Chunks returns the offsets of the transactions that load MySQL.
func (p historyParams) Chunks() (offsets []int) {
	for offset := 0; offset < p.Events; offset += blockEvery {
		offsets = append(offsets, offset)
	}
	return offsets
}

func (d *database) published() int { return d.events - d.events/100 - d.blocked }

func (b *bench) history(ctx context.Context, events int) (*database, error) {
	return b.open(ctx, "history", events, func(d *database, ctx context.Context) error { return d.fillHistory(ctx, true) })
}

func (b *bench) histories(ctx context.Context) (small, large *database, err error) {
	if small, err = b.history(ctx, b.events); err == nil {
		large, err = b.history(ctx, 10*b.events)
	}
	return small, large, err
}

// unblock leaves the large history with as many blocked keys as the small one, so that
// later scenarios show the cost of retained and FAILED events alone.
func (b *bench) unblock(ctx context.Context) error {
	small, large, err := b.histories(ctx)
	if err != nil {
		return err
	}
	if err := large.consume(ctx); err != nil {
		return err
	}
	for _, statement := range b.engine.unblock {
		if err := execAll(ctx, large.db, strings.ReplaceAll(statement, "{range}", large.row(0)+" and "+large.row(small.events))); err != nil {
			return err
		}
	}
	large.blocked = small.blocked
	b.note("blocked keys in each table", float64(large.blocked))
	return nil
}

// expired returns a history that can be changed.
func (b *bench) expired(ctx context.Context) (*database, error) {
	return b.open(ctx, "cleanup", b.events, func(d *database, ctx context.Context) error { return d.fillHistory(ctx, false) })
}

func (d *database) fillHistory(ctx context.Context, readOnly bool) error {
	if err := d.register(ctx); err != nil {
		return err
	}
	var script strings.Builder
	t := template.Must(template.ParseFS(scripts, d.engine.name+".sql"))
	if err := t.Execute(&script, historyParams{d.events, blockEvery, readOnly}); err != nil {
		return err
	}
	session, err := d.engine.openDB(d.dsn.String()) // the script changes settings
	if err != nil {
		return err
	}
	defer session.Close()
	if err := execAll(ctx, session, strings.Split(strings.TrimSpace(script.String()), ";\n")...); err != nil {
		return err
	}
	return d.enqueue(ctx, backlog)
}

// register lets a relay create the destination and its lease.
func (d *database) register(ctx context.Context) error {
	return d.withRelay(ctx, func(sink.Message) sink.Result { return memsink.Deliver }, func(ctx context.Context) error {
		return waitFor(ctx, func() (bool, error) {
			s, err := d.service.Status(ctx, ops.StatusRequest{})
			return len(s.Destinations) > 0 && len(s.Destinations[0].Leases) > 0, err
		})
	})
}
