package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider/ops"
)

// query is a request whose time should not depend on the size of a history.
type query struct {
	name string
	run  func(context.Context, *database) error
}

// Offsets for database.row.
const failedRow, blockedRow, publishedRow = 1, 501, 700

// row returns a row ID near the middle of a history.
func (d *database) row(offset int) string {
	return strconv.Itoa(d.events/2/blockEvery*blockEvery + offset)
}

func (b *bench) queries(ctx context.Context) error {
	return b.compareSizes(ctx, []query{
		{"status", status},
		{"failures", failures},
		explain("failed", failedRow),
		explain("blocked", blockedRow),
		explain("published", publishedRow),
		{"explain unknown", explainUnknown},
		{"trace", trace},
		list(""),
		list("state:failed"),
		list("state:pending"),
		list("state:published"),
		list("since:7d"),
	})
}

func (b *bench) compareSizes(ctx context.Context, queries []query) error {
	small, large, err := b.histories(ctx)
	if err != nil {
		return err
	}
	for _, q := range queries {
		var times pairs
		for i := range b.pairs + 1 {
			baseline, smallErr := q.measure(ctx, small)
			value, largeErr := q.measure(ctx, large)
			if err := cmp.Or(smallErr, largeErr); err != nil {
				return fmt.Errorf("%s: %w", q.name, err)
			}
			if i > 0 { // after the warm-up
				times.add(value, baseline)
			}
		}
		b.compare(q.name+" (ms)", times, atMost(2))
	}
	return nil
}

func (q query) measure(ctx context.Context, d *database) (float64, error) {
	start := time.Now()
	err := q.run(ctx, d)
	return millisecondsSince(start), err
}

// countCap is the number up to which every store counts exactly.
const countCap = 10_000

func status(ctx context.Context, d *database) error {
	s, err := d.service.Status(ctx, ops.StatusRequest{})
	if err != nil {
		return err
	}
	return expect("pending events", min(s.Destinations[0].Pending.N, countCap), min(backlog+d.blocked, countCap))
}

func failures(ctx context.Context, d *database) error {
	r, err := d.service.Failures(ctx, ops.FailuresRequest{})
	return cmp.Or(err, expect("causes", len(r.Groups), 3), expect("failures", min(r.Total.N, countCap), min(d.events/100, countCap)))
}

func explain(code string, offset int) query {
	return query{"explain " + code, func(ctx context.Context, d *database) error {
		r, err := d.service.Explain(ctx, ops.DiagnosisRequest{ID: d.row(offset)})
		if err != nil {
			return err
		}
		if reasons := r.Explanations[0].Reasons; reasons[len(reasons)-1].Code != code {
			return fmt.Errorf("unexpected reasons %v", reasons)
		}
		return nil
	}}
}

func explainUnknown(ctx context.Context, d *database) error {
	_, err := d.service.Explain(ctx, ops.DiagnosisRequest{ID: "00000000-0000-7000-8000-000000000000"})
	if errors.Is(err, ops.ErrNotFound) {
		return nil
	}
	return cmp.Or(err, errors.New("the event exists"))
}

func trace(ctx context.Context, d *database) error {
	r, err := d.service.Trace(ctx, ops.DiagnosisRequest{ID: d.row(publishedRow)})
	return cmp.Or(err, expect("traces", len(r.Traces), 1))
}

func list(where string) query {
	return query{"list " + where, func(ctx context.Context, d *database) error {
		limit := min(50, d.events/100)
		page, err := d.service.Events(ctx, ops.EventsRequest{Where: where, Limit: limit})
		return cmp.Or(err, expect("events", len(page.Events), limit))
	}}
}
