package query

import (
	"context"
	"database/sql"
	"errors"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// FindBatch implements store.BatchOperator.
func (in *Inspector) FindBatch(ctx context.Context, name string) (store.Batch, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	if err := in.o.Batches.Require(); err != nil {
		return store.Batch{}, err
	}
	b, err := in.o.Batches.Find(in.o.DB.With(ctx), name)
	return b, in.o.Batches.Explain(err)
}

// BatchBefore implements store.BatchOperator.
func (in *Inspector) BatchBefore(ctx context.Context, taskID string) (name string, err error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	id, _ := outrider.ParseID(taskID)
	if id == "" || !in.o.NativeTasks {
		return "", nil
	}
	err = in.o.DB.Row(ctx, []any{&name}, `select name from {batches} where `+in.o.Narrow(`task_id = `+state.TextAs(in.o.Dialect, "uuid"), `ended_at is null`)+` limit 1`, id)
	if errors.Is(err, sql.ErrNoRows) || sqldb.IsDenied(err) {
		return "", nil
	}
	return name, in.wrap("find the batch of a task", err)
}

// UnendedBatches implements store.BatchOperator.
func (in *Inspector) UnendedBatches(ctx context.Context) (batches []store.Batch, more bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	o := in.o
	if !o.NativeTasks {
		return nil, false, nil
	}
	if batches, err = o.Batches.Unended(o.DB.With(ctx), countCap+1); sqldb.IsDenied(err) {
		var first sql.NullString
		if err := o.DB.Row(ctx, []any{&first}, `select min(batch) from `+o.Quoted+` where batch is not null`); err != nil || !first.Valid {
			return nil, false, err // an application without batches does not need the privilege
		}
	}
	return batches[:min(len(batches), countCap)], len(batches) > countCap, o.Batches.Explain(err)
}

// addMembers adds the members of the batch that can be in the wanted states. An adopted table has none.
func (p *plan) addMembers(ctx context.Context) error {
	o := p.o
	if !o.NativeTasks {
		return nil
	}
	// No index has this order, so the server does not walk the primary key in search of the members.
	members := mapping.Range{Table: o.ForceIndex(o.Quoted, state.BatchIndex), Where: `batch = ?`, Args: []any{p.params.Batch}, Lead: []string{`(batch <> batch)`}}
	if p.includesHistory() {
		p.addRange(members)
		return nil
	}
	column := `nullif(status, 'DONE')`
	if o.Kind() == outrider.MySQL {
		column = `batch_status`
	}
	for status, states := range map[string][]store.State{
		"PENDING": {store.Pending, store.Waiting, store.Scheduled}, "RUNNING": {store.InHand}, "FAILED": {store.Failed}, "DISCARDED": {store.Discarded},
	} {
		if slices.ContainsFunc(states, func(s store.State) bool { return slices.Contains(p.params.States, s) }) {
			p.addRange(members.And(` and ` + column + ` = '` + status + `'`))
		}
	}
	return p.addListed(ctx, `live = 1 and `+state.IsIsolated)
}

// setFailureTasks completes TaskDetails.FailureTask with two queries, if any of the rows has one.
func (s *snapshot) setFailureTasks(ctx context.Context, rows []entryRow) error {
	var failed []*mapping.Row
	summaries := map[mapping.SortKey]*store.FailureTask{}
	for i := range rows {
		if t := rows[i].entry.Task; t != nil && t.FailureTask != nil {
			failed, summaries[rows[i].Key] = append(failed, &rows[i].Row), t.FailureTask
		}
	}
	found, err := state.FindFailureTasks(s.o.DB.With(ctx), s.o.Mapping, failed)
	for _, f := range found {
		summary := summaries[f.Failed]
		summary.HasRun = summary.HasRun && summary.Row != "" || f.Attempts > 0 || f.Status == "DONE"
		if summary.Phase != store.PhaseRunning {
			summary.Row, summary.Phase = s.o.Keys.RowID(f.Key), state.PhaseOf(f.Status)
		}
	}
	return err
}
