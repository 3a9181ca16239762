package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// Rebase is the command rebase.
type Rebase struct {
	selection.Flags
	DryRun bool `help:"Report the pending events, without changing anything."`
	Force  bool `help:"Rebase even if the stored positions are valid for this cluster."`
	command.AuditReason
}

type rebaseView struct {
	From    string           `json:"from"`
	To      string           `json:"to"`
	Pending map[string]int64 `json:"pending"`
	Changed bool             `json:"changed"`
	DryRun  bool             `json:"dry_run"`
	// Needed: relays do not start without.
	Needed bool `json:"needed"`
	// CaptureLoss is why capture needs a resync.
	CaptureLoss string `json:"capture_loss,omitempty"`
}

func (c *Rebase) Run(t *selection.Table) (*output.Result, error) {
	return selection.WithAuditedStore(t, selection.CanRebase, func(r store.Rebaser, svc *ops.Service) (*output.Result, error) {
		needed, err := c.needed(t, svc)
		if err != nil {
			return nil, err
		}
		if !needed && !c.DryRun && !c.Force {
			return nil, outrider.WithHint(errors.New("no rebase is needed: the stored positions are valid for this cluster"),
				"outrider status"+t.Args()+" shows the current state; to rebase anyway, stop all relays and run: outrider rebase --force"+t.Args())
		}
		loss := captureLoss(t, !c.DryRun)
		report, err := c.rebase(t, r, svc.AuditLog)
		if err != nil {
			return nil, err
		}
		view := rebaseView{report.From, report.To, report.Pending, report.Changed, c.DryRun, needed, loss}
		return t.Result(view, func(w io.Writer) { writeRebase(w, view, c.Force) }, c.next(t, view)), nil
	})
}

func (c *Rebase) rebase(t *selection.Table, r store.Rebaser, log *ops.AuditLog) (report store.RebaseReport, err error) {
	if c.DryRun {
		return r.Rebase(t.Ctx, true)
	}
	err = log.Audited(t.Ctx, t.Actor(), ops.AuditRecord{Action: "rebase", Reason: c.Reason}, func() (err error) {
		report, err = r.Rebase(t.Ctx, false)
		return err
	})
	return report, err
}

// needed asks whether relays would refuse to start: also in its own cluster, if
// that was set back.
func (c *Rebase) needed(t *selection.Table, svc selection.Service) (bool, error) {
	ctx, cancel := context.WithTimeout(t.Ctx, selection.OpenTimeout)
	defer cancel()
	s, err := selection.ReadBacklog(ctx, svc)
	if c.Force {
		err = nil // it does not depend on the answer
	}
	return s.NeedsRebase, err
}

func writeRebase(w io.Writer, v rebaseView, forced bool) {
	switch v.From {
	case "": // MySQL
		fmt.Fprintln(w, "rows with reused or missed IDs get new IDs; the counts include only those")
	case v.To:
		fmt.Fprintf(w, "the stored positions belong to this cluster (%s)\n", v.To)
	default:
		fmt.Fprintf(w, "the stored positions belong to cluster %s; this is cluster %s\n", v.From, v.To)
	}
	for _, name := range slices.Sorted(maps.Keys(v.Pending)) {
		fmt.Fprintf(w, "%s: %s to be sent\n", name, output.Plural(int(v.Pending[name]), "event", "events"))
	}
	switch {
	case v.Changed:
		fmt.Fprintln(w, "rebase complete: relays can be started")
	case v.DryRun && !v.Needed && !forced:
		fmt.Fprintln(w, "dry run: nothing was changed, and no rebase is needed")
	case v.DryRun:
		fmt.Fprintln(w, "dry run: nothing was changed")
	default:
		fmt.Fprintln(w, "no changes were needed")
	}
	if v.CaptureLoss != "" {
		fmt.Fprintln(w, "capture needs a resync:", output.Printable(v.CaptureLoss))
	}
}

func (c *Rebase) next(t *selection.Table, v rebaseView) string {
	if v.DryRun && v.Needed {
		return "outrider rebase" + t.Args()
	}
	if v.DryRun && c.Force {
		return "outrider rebase --force" + t.Args()
	}
	if v.CaptureLoss != "" {
		return t.ResyncCommand()
	}
	return "outrider status" + t.Args()
}

// captureLoss returns why capture needs a resync, or "". With record, it also stores the loss, because
// a rebase erases the only evidence that a checkpoint of an earlier release belongs to another cluster.
func captureLoss(t *selection.Table, record bool) string {
	problem, err := selection.WithLocalService(t, selection.CanInspect, func(local *ops.Service) (string, error) {
		db := capture.DB{DB: local.Config().DB, Dialect: local.Config().Dialect}
		status, err := db.Verify(t.Ctx, capture.Scope{SkipEvents: true})
		if err != nil || status == nil || status.Health != capture.Lost {
			return "", err
		}
		if !record {
			return status.Problem, nil
		}
		return status.Problem, db.RecordLoss(t.Ctx, status)
	})
	if err != nil { // delivery can resume regardless
		t.Say("warning: %s; if this outbox captures a table, run: %s", output.Printable("cannot verify capture: "+err.Error()), t.ResyncCommand())
	}
	return problem
}
