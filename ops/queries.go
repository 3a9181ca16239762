package ops

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// Queries finds events and explains their state.
type Queries struct {
	cfg     ServiceConfig
	db      *opsdb.DB
	service *Service
}

func (q *Queries) noun() string {
	if q.cfg.Tasks {
		return "task"
	}
	return "event"
}

// checkDestination distinguishes a misspelled destination from an empty result.
func (q *Queries) checkDestination(ctx context.Context, name string) error {
	if name == "" {
		return nil
	}
	s, err := q.cfg.store.InspectLeases(ctx)
	if err != nil {
		return err
	}
	names := convertAll(s.Destinations, func(d store.DestinationStatus) string { return d.Name })
	if len(names) == 0 || slices.Contains(names, name) {
		return nil
	}
	return outrider.WithHint(errorf(ErrInvalid, "unknown destination %q", name), "known destinations: "+strings.Join(names, ", "))
}

func parseFilter(text string) (filter.Filter, error) {
	f, err := filter.Parse(text)
	if err != nil {
		return f, outrider.WithHint(errorf(ErrInvalid, "%w", err), filter.Hint)
	}
	return f, nil
}

// resultLimit validates the limit of a request and applies its default.
func resultLimit(n int) (int, error) {
	if n < 0 || n > store.MaxRows {
		return 0, errorf(ErrInvalid, "limit must be between 1 and %d, got %d", store.MaxRows, n)
	}
	return cmp.Or(n, 50), nil
}

// convertAll never returns nil, so that an empty result is [] in JSON.
func convertAll[From, To any](in []From, convert func(From) To) []To {
	out := make([]To, len(in))
	for i := range in {
		out[i] = convert(in[i])
	}
	return out
}
