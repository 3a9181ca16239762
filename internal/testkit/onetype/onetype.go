// Package onetype makes claims of a single type, which is all that most tests of a queue need.
package onetype

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// Params has the fields of store.TakeParams and of its only store.TypeParams.
type Params struct {
	Type         string
	Size         int
	Outcomes     []*store.TaskOutcome
	Except       []string
	ExceptGroups []store.TaskGroup
	Ahead        time.Duration
	Singly       func(taskType string) bool
	Unrecorded   func() []*store.Task

	NoRecovery, RecoversCanceled, AnyOrder bool

	Rates       []store.Rate
	Pace        store.Pace
	GroupLimit  int
	Concurrency []store.TaskConcurrency
	GroupEvery  time.Duration
	Cost        store.Rate
	YieldTo     []Params
	Admit       func(index int, t *store.Task) bool
	MaxAttempts int
}

// OfType returns the fields that concern the type.
func (p Params) OfType() store.TypeParams {
	one := store.TypeParams{Type: p.Type, AnyOrder: p.AnyOrder, Rates: p.Rates, Pace: p.Pace, GroupLimit: p.GroupLimit,
		Concurrency: p.Concurrency, GroupEvery: p.GroupEvery, Cost: p.Cost, Admit: p.Admit, MaxAttempts: p.MaxAttempts}
	for _, higher := range p.YieldTo {
		one.YieldTo = append(one.YieldTo, higher.OfType())
	}
	return one
}

// Take makes a claim.
func Take(ctx context.Context, q store.Tasks, p Params) ([]*store.Task, store.TakeWait, error) {
	results, err := q.Take(ctx, store.TakeParams{Types: []store.TypeParams{p.OfType()}, Size: p.Size, Outcomes: p.Outcomes, Except: p.Except,
		ExceptGroups: p.ExceptGroups, Ahead: p.Ahead, Singly: p.Singly, Unrecorded: p.Unrecorded, NoRecovery: p.NoRecovery, RecoversCanceled: p.RecoversCanceled})
	if len(results) == 0 {
		return nil, store.TakeWait{}, err
	}
	return results[0].Tasks, results[0].Wait, err
}
