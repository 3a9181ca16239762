package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// The filters for the unfinished copies on which the mapping has failed, including those that
// are blocked behind another, and for the FAILED copies that have been repaired since.
const (
	unmappedCopies = "state:failed,pending,waiting,scheduled,publishing header." + header.Error + ":*"
	repairedCopies = `state:failed cause:"capture could not map this event: "* !header.` + header.Error + ":*"
)

type recopyView struct {
	captureResyncView
	// Unrepairable copies stay as they are.
	Unrepairable int64 `json:"unrepairable"`
	Retried      int   `json:"retried"`
}

// recopy is resync --failed. It can be repeated after an interruption.
func (c *captureResyncCmd) recopy(a *app, src config.Source) error {
	if src.Copies == nil {
		return usagef("--failed requires an adopted table with several destinations")
	}
	spec := drivers.CaptureSpec(src)
	return c.withTarget(a, capture.Scope{Mapping: &spec.Mapping}, func(t captureTarget) error {
		if err := t.status.Err(); err != nil {
			return err
		}
		plan, err := t.DB.PlanFor(a.ctx, spec, t.status)
		if err == nil {
			err = t.status.CheckSpec(plan.Spec) // an outdated trigger would make more such copies
		}
		if err != nil {
			return err
		}
		unmapped, err := matchingRows(a.ctx, t.service, unmappedCopies)
		if err != nil {
			return err
		}
		var copies []int64
		for _, row := range unmapped {
			id, _ := strconv.ParseInt(row, 10, 64) // the outbox numbers its rows
			copies = append(copies, id)
		}
		view := recopyView{captureResyncView: captureResyncView{Resynced: c.Yes}}
		if view.Rows, err = plan.Recopy(a.ctx, copies, false); err != nil {
			return err
		}
		next := "outrider capture resync" + c.flags() + " --failed --yes --reason TEXT"
		if c.Yes {
			record := ops.AuditRecord{Action: "capture.resync", Reason: c.Reason, Count: view.Rows, Filter: "--failed"}
			err := t.audit.Audited(a.ctx, a.actor(), record, func() (err error) {
				view.Rows, err = plan.Recopy(a.ctx, copies, true)
				return err
			})
			if err != nil {
				return err
			}
			if view.Retried, err = c.retryRepaired(a, t.service); err != nil {
				return err
			}
			next = "outrider status" + c.flags()
		}
		view.Unrepairable = int64(len(copies)) - view.Rows
		return a.print(view, view.write, next)
	})
}

func (c *captureResyncCmd) retryRepaired(a *app, s service) (retried int, err error) {
	rows, err := matchingRows(a.ctx, s, repairedCopies)
	if err != nil {
		return 0, err
	}
	for batch := range slices.Chunk(rows, bulkRows) {
		r, err := s.Retry(a.ctx, a.actor(), ops.ChangeRequest{Rows: batch, Total: len(rows), Reason: c.Reason})
		if retried += r.Changed; err != nil {
			return retried, fmt.Errorf("the copies are repaired, but remain FAILED: %w", err)
		}
	}
	return retried, nil
}

func (v recopyView) write(w io.Writer) {
	rows := plural(int(v.Rows), "row", "rows")
	if v.Resynced {
		fmt.Fprintf(w, "copied %s again; retried %s\n", rows, plural(v.Retried, "FAILED event", "FAILED events"))
	} else {
		fmt.Fprintf(w, "would copy %s again, on which the mapping has failed, and retry the FAILED copies; no other row would be sent\n", rows)
	}
	if v.Unrepairable > 0 {
		fmt.Fprintf(w, "%s cannot be repaired: the mapping still fails, the row is gone, or its ID or key differs; see docs/guides/several-destinations.md\n",
			plural(int(v.Unrepairable), "copy", "copies"))
	}
}

// matchingRows returns the row IDs of all events that match a filter.
func matchingRows(ctx context.Context, s service, where string) (rows []string, err error) {
	for r := (ops.EventsRequest{Where: where, Limit: store.MaxRows}); ; {
		page, err := s.Events(ctx, r)
		for _, e := range page.Events {
			rows = append(rows, e.Row)
		}
		if r.Cursor = page.Next; err != nil || r.Cursor == "" {
			return slices.Compact(rows), err
		}
	}
}
