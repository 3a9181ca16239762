// Package verify watches a table while another publisher serves it, and compares what that
// publisher does with what a relay would do under a mapping. It writes nothing.
//
// Run has three phases. It collects new rows, then waits until the publisher has had time to
// finish them, and finally searches the broker for their messages and judges the evidence.
package verify

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/library"
	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/app/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/observed"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
)

const (
	reviewInterval = 250 * time.Millisecond
	// compareTimeout limits the search for messages, which also follows an interruption.
	compareTimeout = 2 * time.Minute
)

// Config describes a verification. Rows, Duration and Patience must be positive.
type Config struct {
	DB      *sql.DB
	Dialect outrider.Dialect
	Table   rowstore.Table
	// Captured means that a relay would capture the table's inserts instead of polling it.
	Captured bool
	// Messages is nil if the destination cannot be read.
	Messages *messages.Comparison
	Mask     ops.Mask
	// ErasesPayloads means that the source's retention erases the payloads of delivered rows.
	ErasesPayloads bool
	// IgnoreUnexplained makes messages that no row explains a note instead of a finding.
	IgnoreUnexplained bool

	// The collection of rows ends when it has Rows rows, or after Duration.
	Rows     int
	Duration time.Duration
	// Patience is how long the publisher can take to finish a row.
	Patience time.Duration

	// Progress is called when the watch has begun, and then several times per second.
	Progress func(Progress)
}

// Phase is a part of a verification.
type Phase int

// The phases, in order.
const (
	Collecting Phase = iota
	Waiting
	Comparing
)

// Progress is the state of a running verification.
type Progress struct {
	Phase Phase
	Counts
}

// Run watches the table and returns the comparison. If ctx ends during the watch, it compares what
// it has seen until then.
func Run(ctx context.Context, c Config) (*Report, error) {
	if c.Captured {
		c.Table.Delivered = "note"
	}
	table, err := rowstore.Observe(ctx, c.DB, c.Dialect, c.Table)
	if err != nil {
		return nil, err
	}
	columns, err := rowstore.Columns(ctx, c.DB, c.Dialect, c.Table.Name)
	if err != nil {
		return nil, err
	}
	columns = slices.DeleteFunc(columns, func(c rowstore.Column) bool { return slices.Contains(table.Denied, c.Name) })
	v := &verification{Config: c, base: evidence{table: table.Table, columns: columns, patience: c.Patience, captured: c.Captured,
		erasesPayloads: c.ErasesPayloads, ignoreUnexplained: c.IgnoreUnexplained,
		internal: library.InternalRows(columns),
		shown:    display{table: table.Table, mask: c.Mask, dialect: sqldb.For(c.Dialect)}}}
	if v.base.triggered, err = table.HasUpdateTrigger(ctx); err != nil {
		return nil, err
	}
	v.base.serverOffset = sample.NewDB(ctx, c.DB, c.Dialect).UTCOffset("")
	v.relay = table.HasRelay(ctx)
	if v.watcher, err = startWatcher(ctx, table); err != nil {
		return nil, err
	}
	if err := v.watch(ctx); err != nil && ctx.Err() == nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), compareTimeout)
	defer cancel()
	return v.judge(ctx)
}

// verification is one call of Run.
type verification struct {
	Config
	base    evidence // without rows
	watcher *watcher
	relay   bool // an Outrider relay was registered for the table
	// counting means that the window for unexplained messages has begun.
	counting bool
}

func (v *verification) evidence() *evidence { return v.base.at(time.Now(), v.watcher.rows) }

// watch runs the first two phases.
func (v *verification) watch(ctx context.Context) error {
	w := v.watcher
	phase, began := Collecting, time.Now()
	for review := began; ; {
		if now := time.Now(); !now.Before(review) {
			e := v.evidence()
			counts, elapsed := e.counts(), now.Sub(began)
			// Rows that were seen pending show what the publisher writes.
			watched := len(e.watched()) >= enough || counts.Finished == 0
			counting := v.Messages == nil || v.counting
			switch {
			// The delay excludes the messages of rows that were finished just before the start.
			case phase == Collecting && !counting && elapsed >= reviewInterval:
				if err := v.Messages.BeginWindow(ctx, e.table.Delivered == "note"); err != nil {
					return fmt.Errorf("read messages: %w", err)
				}
				v.counting = true
			case phase == Collecting && (elapsed >= v.Duration || w.full() || counting && watched && max(w.counts[created], counts.Finished) >= v.Rows):
				if err := v.endCollection(ctx); err != nil {
					return err
				}
				phase, began = Waiting, time.Now()
			case phase == Waiting && (elapsed >= min(e.longestExpectedWait(), 3*v.Patience) || e.settled() && (watched || !w.full())):
				return nil
			}
			v.Progress(Progress{phase, counts})
			review = time.Now().Add(reviewInterval)
		}
		next, err := w.step(ctx)
		if err != nil {
			return err
		}
		if !ctxtime.Sleep(ctx, time.Until(next)) {
			return nil
		}
	}
}

// endCollection records the broker's position, and then finds the rows of all messages before it.
func (v *verification) endCollection(ctx context.Context) error {
	if v.counting {
		if err := v.Messages.EndWindow(ctx); err != nil {
			return fmt.Errorf("read messages: %w", err)
		}
		if err := v.watcher.findAll(ctx); err != nil {
			return err
		}
	}
	v.watcher.phase = witness
	return nil
}

func (v *verification) judge(ctx context.Context) (*Report, error) {
	if v.watcher.phase != witness { // interrupted
		if err := v.endCollection(ctx); err != nil {
			return nil, err
		}
	}
	if err := v.watcher.refresh(ctx); err != nil {
		return nil, err
	}
	e, r := v.evidence(), &Report{Differences: []Finding{}, Undecided: []Finding{}, Notes: []string{}}
	e.shown.secrets = e.shown.secretsOf(v.watcher.rows)
	v.relay = v.relay || v.watcher.table.HasRelay(ctx) || slices.ContainsFunc(e.all, func(h *history) bool {
		return h.origin != existing && strings.HasPrefix(h.last.Values[e.table.ClaimedBy], "outrider-")
	})
	if v.Messages != nil && len(e.rows) > 0 {
		v.Progress(Progress{Comparing, e.counts()})
		if err := e.compareMessages(ctx, v.Messages, r); err != nil {
			return nil, fmt.Errorf("read messages: %w", err)
		}
	}
	e.judgeRows(r)
	e.judgeUnreadable(r)
	v.judgeCoverage(e, r)
	r.decide()
	return r, nil
}

// judgeCoverage reports what prevents the conclusion that everything agrees.
func (v *verification) judgeCoverage(e *evidence, r *Report) {
	if v.relay {
		r.add(false, nil, Finding{Name: "relay", What: "Outrider itself is serving this table, so the mapping may have been compared with itself",
			Advice: "stop it, and verify while only your publisher runs"})
	}
	unseen := filter(e.rows, func(h *history) bool { return h.is(observed.Unrecognized) })
	switch {
	case len(r.Differences) > 0:
	case r.Counts.Finished == 0 && len(unseen) > 0:
		r.add(false, unseen, Finding{Name: "nothing-compared", What: "no row was finished, and rows have a status that the mapping does not name",
			Example: e.shown.assignment(unseen[0].last, e.statusColumn()), Key: "table.status", Advice: "check the pending and published values"})
	case r.Counts.Finished == 0:
		r.add(false, nil, Finding{Name: "nothing-compared", What: "the publisher was not seen to finish any row",
			Advice: "verify while the publisher runs and the application creates events, or increase --duration"})
	case v.Messages != nil && r.Counts.Messages == 0:
		r.add(false, nil, Finding{Name: "no-messages", What: "no message was found for any row", Key: "to", Advice: "check the target and the broker, and verify while new rows are created"})
	case e.selects() && len(e.watched()) == 0 && len(r.Undecided) == 0:
		r.add(false, nil, Finding{Name: "never-pending", What: "no row was seen pending, so the pending condition and the written columns were not compared",
			Advice: "check status.pending and where, and increase --duration or pause the publisher for a moment"})
	}
	if r.Counts.Finished > 0 && len(unseen) > 0 {
		r.note("The relay would not send rows whose status the mapping does not name, such as "+e.shown.assignment(unseen[0].last, e.statusColumn()), len(unseen))
	}
	if !e.table.Unordered && !e.table.Workers && r.Counts.Ordered == 0 {
		r.Notes = append(r.Notes, "The order of delivery was not compared. Check table.order against the publisher's query.")
	}
	w := v.watcher
	if len(w.table.Denied) > 0 {
		r.Notes = append(r.Notes, "The role cannot read these columns, so they were not compared: "+strings.Join(w.table.Denied, ", ")+".")
	}
	switch t := e.table; {
	case w.table.Recency != "" || w.newest.complete:
	case t.Where != "" || t.ExpiresAt != "" || len(t.Except) > 0:
		r.add(false, nil, Finding{Name: "sampled", What: "new rows that the mapping excludes cannot be found in this table, so the publisher may send them",
			Key: "table.created_at", Advice: "map a column that shows which rows are new"})
	default:
		r.Notes = append(r.Notes, "Only pending rows and a sample of the other new rows were seen. Map created_at to see all new rows.")
	}
	if w.newest.overflowed {
		r.Notes = append(r.Notes, "Rows were inserted faster than they were read, so some were not seen.")
	}
	if e.table.Delivered == "delete" {
		r.Notes = append(r.Notes, "Rows that the publisher deleted between two reads were not seen.")
	}
	if e.table.Delivered == "note" {
		r.Notes = append(r.Notes, "The table does not record delivery, so only new rows were compared. The destination's from decides whether existing rows are sent again.")
	}
}
