package myorder

import (
	"errors"
	"math"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Status is the health of the order.
type Status struct {
	// Gaps is the number of open gaps.
	Gaps int
	// Strays is the number of rows that the sweep has found behind the position.
	Strays int64
	// NeedsRebase reports that no event gets a position until Rebase is called.
	NeedsRebase bool
	// AtGapLimit reports that new events get no position until gaps close.
	AtGapLimit bool
	// Warnings are the problems that need an operator, each with its fix.
	Warnings []string
	// GapWarning and StrayWarning are those of the Warnings about open gaps and strays, or "".
	GapWarning, StrayWarning string
}

// AtGapLimit returns Status.AtGapLimit, without reading the gaps.
func AtGapLimit(q sqldb.Querier) (bool, error) {
	v, err := load(q, math.MaxInt64)
	return strings.HasPrefix(v.warning, stallWarning), err
}

// Inspect reports the health of the order. It only reads, and needs no PROCESS privilege.
func Inspect(q sqldb.Querier) (Status, error) {
	v, err := Load(q)
	if err != nil {
		return Status{}, err
	}
	s := Status{Gaps: v.Gaps(), AtGapLimit: strings.HasPrefix(v.warning, stallWarning), GapWarning: v.warning}
	if err := v.Verify(q); errors.Is(err, ErrHalted) {
		s.NeedsRebase, s.Warnings = true, append(s.Warnings, withHint(err))
	} else if err != nil {
		return s, err
	}
	if v.warning != "" {
		s.Warnings = append(s.Warnings, v.warning)
	}
	if err := q.Row([]any{&s.Strays}, `select count(*) from outbox_stream_strays`); err != nil || s.Strays == 0 {
		return s, err
	}
	examples, err := queryIDs(q, `select id from outbox_stream_strays order by id limit 5`)
	s.StrayWarning = strayWarning(s.Strays, examples)
	s.Warnings = append(s.Warnings, s.StrayWarning)
	return s, err
}
