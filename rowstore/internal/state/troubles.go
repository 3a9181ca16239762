package state

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// Troubles are the workers' reports about tasks. They are stored in {exceptions} under a source of their
// own, because that table always exists, and can be written while a task's row cannot.
//
// class is the kind, last_failed the start and due_at the expiry. event_key has the worker and the type on two lines.
type Troubles struct{ reports *DeliveryStates }

// Put implements store.TroubleReporter, and deletes the expired reports.
func (s Troubles) Put(t *Tx, troubles map[mapping.SortKey]store.TaskTrouble, lifetime time.Duration) error {
	var now int64
	if err := t.Row([]any{&now}, `select `+t.Now()); err != nil {
		return err
	}
	expired, err := ReadKeys(t, `select row_id from {exceptions} where source = ? and due_at <= ?`, s.reports.source, now)
	if err != nil {
		return err
	}
	if err := s.reports.Delete(t, slices.AppendSeq(expired, maps.Keys(troubles))); err != nil {
		return err
	}
	var rows []*DeliveryState
	for key, x := range troubles {
		if x.Kind != "" {
			rows = append(rows, &DeliveryState{Key: key, EventKey: x.Worker + "\n" + x.Type, Class: string(x.Kind), Message: store.CutText(x.Error),
				LastFailure: now - x.Age.Microseconds(), Due: now + lifetime.Microseconds()})
		}
	}
	return s.reports.Put(t, rows)
}

// List implements store.TroubleLister.
func (s Troubles) List(q sqldb.Querier) (troubles []store.TaskTrouble, _ error) {
	m := s.reports.m
	var rows []*DeliveryState
	var keys []mapping.SortKey
	var now int64
	err := q.Rows(scanStates(func(x *DeliveryState) {
		rows = append(rows, x)
		keys = append(keys, x.Key)
	}, &now), `select `+stateColumns+`, `+m.Now()+` from {exceptions} where source = ? and due_at > `+m.Now()+` order by last_failed limit ?`,
		s.reports.source, store.MaxRows)
	if err != nil {
		return nil, err
	}
	unfinished, err := m.Keys.Filter(q, keys, `(`+m.Where.Pending+` or `+m.Where.Claimed+`)`, ``)
	if err != nil {
		return nil, err
	}
	for _, x := range rows {
		kind := store.TroubleKind(x.Class)
		if kind == store.TroubleBadGateway && !slices.Contains(unfinished, x.Key) { // this report outlasts its claim
			continue
		}
		worker, taskType, _ := strings.Cut(x.EventKey, "\n")
		troubles = append(troubles, store.TaskTrouble{Kind: kind, Age: time.Duration(now-x.LastFailure) * time.Microsecond, Error: x.Message,
			Row: m.Keys.RowID(x.Key), Type: taskType, Worker: worker})
	}
	return troubles, nil
}
