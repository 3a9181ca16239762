// Package taskcost collects the costs that one attempt of a task reports. A worker puts a Meter into the
// handler's context, where both task.ReportCost and the sink that calls an HTTP handler find it.
package taskcost

import (
	"context"
	"regexp"
	"strconv"
	"sync"
)

// Header is the response header with which an HTTP handler reports its cost.
const Header = "Outrider-Cost"

// Max is the highest valid report.
const Max = 1e15

// maxQuoted limits the part of an invalid report that is logged.
const maxQuoted = 40

var decimal = regexp.MustCompile(`^[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]+)?$`)

// Report is what an attempt has reported.
type Report struct {
	// Cost is the sum of the valid reports, and Valid reports that there was one.
	Cost  float64
	Valid bool
	// Invalid quotes the last report that was ignored. It is empty if there was none.
	Invalid string
}

// Meter is safe for concurrent use. The zero value has no reports.
type Meter struct {
	mu     sync.Mutex
	report Report
}

type meterKey struct{}

// With returns a context for From.
func With(ctx context.Context, m *Meter) context.Context {
	return context.WithValue(ctx, meterKey{}, m)
}

// From returns nil unless ctx is that of a task's handler.
func From(ctx context.Context) *Meter {
	m, _ := ctx.Value(meterKey{}).(*Meter)
	return m
}

// Add records a report.
func (m *Meter) Add(cost float64) {
	m.add(cost, cost >= 0 && cost <= Max, strconv.FormatFloat(cost, 'g', -1, 64))
}

// AddHeader records a value of Header.
func (m *Meter) AddHeader(value string) {
	cost, err := strconv.ParseFloat(value, 64)
	m.add(cost, err == nil && cost <= Max && decimal.MatchString(value), value)
}

func (m *Meter) add(cost float64, valid bool, text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !valid {
		m.report.Invalid = strconv.Quote(text[:min(len(text), maxQuoted)])
		return
	}
	m.report.Cost += cost
	m.report.Valid = true
}

// Report returns what has been recorded.
func (m *Meter) Report() Report {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.report
}
