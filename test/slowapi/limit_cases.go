package slowapi

import (
	"testing"
	"time"
)

// LimitCase is a provider's limits, which are also Outrider's settings, and a backlog.
type LimitCase struct {
	Name string
	// Target is the share of the provider's capacity that a benchmark should reach. 0: none.
	Target float64
	// Window is the period in which the capacity is measured, after warmUp.
	Window time.Duration
	// Adopted selects the table of examples/adopted/websites, which requires MySQL.
	Adopted bool
	// Restarts adds a rolling restart and a crash, before the measurement.
	Restarts bool

	limits
	warmUp      time.Duration
	estimate    float64
	unreported  bool // the provider hides the cost, so the handler cannot report it
	customers   int
	largest     int // further tasks of the first customer
	concurrency int // default: the guide's
}

// customerRate has a period of ten seconds. A Window must be a multiple of that, because all customers start together.
const customerRate = 6

// LimitCases take about half a minute each, and two minutes with Restarts.
func LimitCases(t testing.TB) []LimitCase {
	t.Helper()
	guide := guideSettings(t)
	slots, tokens := limits{slots: guide.SharedConcurrency}, limits{tokens: guide.Cost.Rate}
	// Each of the rates allows five or six calls a second, so that none hides the others.
	all := limits{slots: guide.SharedConcurrency, requests: 360, tokens: 500_000, perCustomer: customerRate}
	return lasting(5*time.Second, 20*time.Second, []LimitCase{
		{Name: "all", limits: all, estimate: guide.Cost.Estimate, customers: 60, Restarts: true},
		{Name: "slots", limits: slots, Target: 0.95},
		{Name: "tokens-half", limits: tokens, estimate: meanTokens / 2, Target: 0.9},
		{Name: "tokens-twice", limits: tokens, estimate: meanTokens * 2, Target: 0.9},
		{Name: "unreported-half", limits: tokens, estimate: meanTokens / 2, unreported: true},
		{Name: "unreported-twice", limits: tokens, estimate: meanTokens * 2, unreported: true},
		{Name: "customers", limits: limits{perCustomer: customerRate}, customers: 500, largest: 100_000, concurrency: 32, Target: 0.95},
	})
}

// AdoptedLimitCases are those of the limits that an adopted table supports.
func AdoptedLimitCases(t testing.TB) (cases []LimitCase) {
	t.Helper()
	for _, c := range LimitCases(t) {
		if c.Target > 0 && c.customers == 0 {
			c.Name, c.Adopted = "adopted-"+c.Name, true
			cases = append(cases, c)
		}
	}
	return cases
}

// ShortLimitCases take ten seconds each. That suffices for a refusal if a limit or the reports have no effect.
func ShortLimitCases(t testing.TB) []LimitCase {
	t.Helper()
	return lasting(0, 10*time.Second, []LimitCase{
		{Name: "slots-and-tokens", limits: limits{slots: 4, tokens: guideSettings(t).Cost.Rate}, estimate: meanTokens / 2},
		{Name: "few-customers", limits: limits{perCustomer: 30}, customers: 5},
	})
}

func lasting(warmUp, window time.Duration, cases []LimitCase) []LimitCase {
	for i := range cases {
		cases[i].warmUp, cases[i].Window = warmUp, window
	}
	return cases
}

// settings returns the guide's worker with its first type, and with the limits of the case.
func (c LimitCase) settings(t testing.TB) Settings {
	t.Helper()
	s := guideSettings(t)
	s.Name = "tasks"
	s.Concurrency = max(s.Concurrency, c.concurrency)
	s.Rate, s.SharedConcurrency, s.Cost = c.requests, c.slots, costSettings{c.tokens, c.estimate}
	s.Types = []typeSettings{{s.Types[0].Name, c.perCustomer}}
	return s
}
