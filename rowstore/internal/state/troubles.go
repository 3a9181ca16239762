package state

import (
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// Troubles are the workers' reports about tasks. They are stored in {exceptions} under a source of their
// own, because that table always exists, and can be written while a task's row cannot.
type Troubles struct{ reports *recordTable[*troubleRecord] }

// Trouble is a report as a worker stores it.
type Trouble struct {
	store.TaskTrouble
	// Fence identifies the claim if SlotFreed is set. The report can outlast that claim, and must not free the slot of the next one.
	Fence int64
}

// Put implements store.Tasks.ReportTroubles, and deletes the expired reports.
func (s Troubles) Put(t *Tx, troubles map[mapping.SortKey]Trouble, lifetime time.Duration) error {
	var now int64
	if err := t.Row([]any{&now}, `select `+t.Now()); err != nil {
		return err
	}
	expired, err := ReadKeys(t, `select row_id from {exceptions} where source = ? and `+columnExpires+` <= ?`, s.reports.source, now)
	if err != nil {
		return err
	}
	if err := s.reports.Delete(t, slices.AppendSeq(expired, maps.Keys(troubles))); err != nil {
		return err
	}
	var rows []*troubleRecord
	for key, x := range troubles {
		if x.Kind != "" {
			rows = append(rows, &troubleRecord{key: key, kind: x.Kind, worker: x.Worker, taskType: x.Type, message: store.CutText(x.Error),
				since: now - x.Age.Microseconds(), expires: now + lifetime.Microseconds(), freedFence: x.Fence})
		}
	}
	return s.reports.put(t, rows, `class`, `message`, columnSince, columnExpires)
}

// List implements store.TroubleLister.
func (s Troubles) List(q sqldb.Querier) (troubles []store.TaskTrouble, _ error) {
	m := s.reports.m
	var rows []*troubleRecord
	var keys []mapping.SortKey
	var now int64
	err := q.Rows(scanRecords(func(r record) {
		rows = append(rows, decodeTrouble(r))
		keys = append(keys, r.rowID)
	}, &now), `select `+stateColumns+`, `+m.Now()+` from {exceptions} where source = ? and `+columnExpires+` > `+m.Now()+` order by `+columnSince+` limit ?`,
		s.reports.source, store.MaxRows)
	if err != nil {
		return nil, err
	}
	unfinished, err := m.Keys.Filter(q, keys, `(`+m.Where.Pending+` or `+m.Where.Claimed+`)`, ``)
	if err != nil {
		return nil, err
	}
	for _, x := range rows {
		if x.kind == store.TroubleBadGateway && !slices.Contains(unfinished, x.key) { // this report outlasts its claim
			continue
		}
		if x.kind == store.TroubleUnrecorded && now-x.since < store.LateOutcome.Microseconds() {
			continue
		}
		troubles = append(troubles, store.TaskTrouble{Kind: x.kind, Age: time.Duration(now-x.since) * time.Microsecond, Error: x.message,
			Row: m.Keys.RowID(x.key), Type: x.taskType, Worker: x.worker, SlotFreed: x.freedFence != 0})
	}
	return troubles, nil
}

// FreedSlots returns the Trouble.Fence of each task whose worker has freed its slot, by mapping.Keys.IDKey.
func (s Troubles) FreedSlots(q sqldb.Querier) (map[mapping.SortKey]int64, error) {
	fences := map[mapping.SortKey]int64{}
	err := q.Rows(scanRecords(func(r record) { fences[s.reports.m.Keys.IDKey(r.rowID)] = decodeTrouble(r).freedFence }),
		`select `+stateColumns+` from {exceptions} where source = ? and `+columnFreedFence+` <> 0`, s.reports.source)
	return fences, err
}
