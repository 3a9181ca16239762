package migration

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// The filters for the unfinished copies on which the mapping has failed, including those that
// are blocked behind another, and for the FAILED copies that have been repaired since.
const (
	unmappedCopies = "state:failed,pending,waiting,scheduled,publishing header." + header.Error + ":*"
	repairedCopies = `state:failed cause:"capture could not map this event: "* !header.` + header.Error + ":*"
)

// retryBatch is the number of repaired copies that one transaction retries.
const retryBatch = 500

type recopyView struct {
	captureResyncView
	// Unrepairable copies stay as they are.
	Unrepairable int64 `json:"unrepairable"`
	Retried      int   `json:"retried"`
}

// recopy is resync --failed. It can be repeated after an interruption.
func (c *captureResyncCmd) recopy(t *selection.Table, src config.Source) (*output.Result, error) {
	if src.Copies == nil {
		return nil, command.Usagef("--failed requires an adopted table with several destinations")
	}
	spec := drivers.CaptureSpec(src)
	return withCaptureTarget(t, capture.Scope{Mapping: &spec.Mapping}, func(target captureTarget) (*output.Result, error) {
		if err := target.status.Err(); err != nil {
			return nil, err
		}
		plan, err := target.DB.PlanFor(t.Ctx, spec, target.status)
		if err == nil {
			err = target.status.CheckSpec(plan.Spec) // an outdated trigger would make more such copies
		}
		if err != nil {
			return nil, err
		}
		unmapped, err := matchingRows(t.Ctx, target.service, unmappedCopies)
		if err != nil {
			return nil, err
		}
		var copies []int64
		for _, row := range unmapped {
			id, _ := strconv.ParseInt(row, 10, 64) // the outbox numbers its rows
			copies = append(copies, id)
		}
		view := recopyView{captureResyncView: captureResyncView{Resynced: c.Yes}}
		if view.Rows, err = plan.Recopy(t.Ctx, copies, false); err != nil {
			return nil, err
		}
		next := "outrider capture resync" + t.Args() + " --failed --yes --reason TEXT"
		if c.Yes {
			record := ops.AuditRecord{Action: "capture.resync", Reason: c.Reason, Count: view.Rows, Filter: "--failed"}
			err := target.audit.Audited(t.Ctx, t.Actor(), record, func() (err error) {
				view.Rows, err = plan.Recopy(t.Ctx, copies, true)
				return err
			})
			if err != nil {
				return nil, err
			}
			if view.Retried, err = c.retryRepaired(t, target.service); err != nil {
				return nil, err
			}
			next = "outrider status" + t.Args()
		}
		view.Unrepairable = int64(len(copies)) - view.Rows
		return t.Result(view, view.write, next), nil
	})
}

func (c *captureResyncCmd) retryRepaired(t *selection.Table, s selection.Service) (retried int, err error) {
	rows, err := matchingRows(t.Ctx, s, repairedCopies)
	if err != nil {
		return 0, err
	}
	for batch := range slices.Chunk(rows, retryBatch) {
		r, err := s.Retry(t.Ctx, t.Actor(), ops.ChangeRequest{Rows: batch, Total: len(rows), Reason: c.Reason})
		if retried += r.Changed; err != nil {
			return retried, fmt.Errorf("the copies are repaired, but remain FAILED: %w", err)
		}
	}
	return retried, nil
}

func (v recopyView) write(w io.Writer) {
	rows := output.Plural(int(v.Rows), "row", "rows")
	if v.Resynced {
		fmt.Fprintf(w, "copied %s again; retried %s\n", rows, output.Plural(v.Retried, "FAILED event", "FAILED events"))
	} else {
		fmt.Fprintf(w, "would copy %s again, on which the mapping has failed, and retry the FAILED copies; no other row would be sent\n", rows)
	}
	if v.Unrepairable > 0 {
		fmt.Fprintf(w, "%s cannot be repaired: the mapping still fails, the row is gone, or its ID or key differs; see docs/guides/routing.md\n",
			output.Plural(int(v.Unrepairable), "copy", "copies"))
	}
}

// matchingRows returns the row IDs of all events that match a filter.
func matchingRows(ctx context.Context, s selection.Service, where string) (rows []string, err error) {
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
