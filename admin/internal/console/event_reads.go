package console

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
)

// neighborsTimeout limits the search for the other events of a key, which can read the whole table.
const neighborsTimeout = 3 * time.Second

// eventDetails has a note if it lacks the neighbors.
type eventDetails struct {
	ops.EventDetails
	notes []string
}

// readEvent omits the neighbors if their search is slow.
func readEvent(ctx context.Context, s *web.Service, id string) (d eventDetails, err error) {
	limited, cancel := context.WithTimeout(ctx, ctxtime.Limit(neighborsTimeout))
	defer cancel()
	d.EventDetails, err = s.Event(limited, ops.EventRequest{ID: id, Neighbors: 2})
	if err != nil && (limited.Err() != nil || errors.Is(err, context.DeadlineExceeded)) {
		d.notes = []string{"The other events of this key are omitted, because their search is slow. An index on the key speeds it up."}
		d.EventDetails, err = s.Event(ctx, ops.EventRequest{ID: id})
	}
	return d, err
}

// loadExplanations uses the page's diagnosis.
func loadExplanations(ctx context.Context, v *view, id string) (ops.Explanations, error) {
	o := v.optionalDiagnosis(ctx)
	return web.CachedFunc(ctx, v.service, fmt.Sprintf("explain %t %s", o != nil, id), func(ctx context.Context) (ops.Explanations, error) {
		return v.service.ExplainWith(ctx, o, ops.DiagnosisRequest{ID: id})
	})
}
