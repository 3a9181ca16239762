package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// Retire is the command retire.
type Retire struct {
	selection.Flags
	Destination string `arg:"" help:"Destination name, as shown by status."`
	DryRun      bool   `help:"Report the events that would be abandoned, without changing anything."`
	Yes         bool   `help:"Retire the destination even if it has undelivered or FAILED events."`
	command.AuditReason
}

func (*Retire) Scope() selection.Scope { return selection.Scope{} }

func (*Retire) Help() string {
	return "Deletes the destination's position, delivery state and journal, so that it no longer prevents cleanup. " +
		"The events are not deleted. " +
		"First remove the destination from every relay's configuration: the command fails while a relay serves it.\n\n" +
		"If you reuse the name, it is a new destination. " +
		"Resent events get higher sequence numbers, so consumers must detect these duplicates by event ID."
}

type retireView struct {
	Destination string `json:"destination"`
	store.RetireReport
	Retired bool `json:"retired"`
	DryRun  bool `json:"dry_run"`
}

func (c *Retire) Run(t *selection.Table) (*output.Result, error) {
	return selection.WithAuditedStore(t, selection.CanRetire, func(r store.Retirer, svc *ops.Service) (*output.Result, error) {
		report, err := r.Retire(t.Ctx, c.Destination, true)
		if err != nil {
			return nil, c.explain(t, svc, err)
		}
		if given := c.given(report); given != "" && !c.Yes && !c.DryRun {
			return nil, outrider.WithHint(fmt.Errorf("retiring destination %s would abandon its %s", c.Destination, given),
				"outrider retire "+output.Quote(c.Destination)+t.Args()+" --yes, or list them first: outrider list --destination "+output.Quote(c.Destination)+t.Args())
		}
		if !c.DryRun {
			record := ops.AuditRecord{Action: "retire", Reason: c.Reason, Destination: c.Destination, Count: report.Pending.N + report.Failed.N}
			err := svc.Audited(t.Ctx, t.Actor(), record, func() (err error) {
				report, err = r.Retire(t.Ctx, c.Destination, false)
				return err
			})
			if err != nil {
				return nil, c.explain(t, svc, err)
			}
		}
		view := retireView{c.Destination, report, !c.DryRun, c.DryRun}
		return t.Result(view, func(w io.Writer) { c.write(w, report) }, c.next(t, report)), nil
	})
}

// explain names the destinations that there are.
func (c *Retire) explain(t *selection.Table, svc selection.Service, err error) error {
	if errors.Is(err, store.ErrUnknownDestination) {
		ctx, cancel := context.WithTimeout(t.Ctx, selection.OpenTimeout)
		defer cancel()
		if unknown := selection.CheckDestination(ctx, svc, c.Destination); unknown != nil {
			return unknown
		}
	}
	return err
}

// given is what is given up, "" for nothing.
func (c *Retire) given(r store.RetireReport) string {
	var parts []string
	if r.Pending.N > 0 {
		parts = append(parts, output.Count(r.Pending)+" undelivered")
	}
	if r.Failed.N > 0 {
		parts = append(parts, output.Count(r.Failed)+" FAILED")
	}
	if parts == nil {
		return ""
	}
	return "events: " + strings.Join(parts, ", ")
}

func (c *Retire) write(w io.Writer, r store.RetireReport) {
	given := c.given(r)
	switch {
	case c.DryRun && given != "":
		fmt.Fprintf(w, "%s would be retired, abandoning its %s\n", c.Destination, given)
	case c.DryRun:
		fmt.Fprintf(w, "%s would be retired; it has no undelivered events\n", c.Destination)
	case given != "":
		fmt.Fprintf(w, "%s was retired, abandoning its %s\n", c.Destination, given)
	default:
		fmt.Fprintf(w, "%s was retired with no undelivered events; its position and journal were deleted, so reusing the name creates a new destination\n", c.Destination)
	}
	if given != "" {
		fmt.Fprintln(w, "other destinations are not affected: these events stay in the table, and one that replaces it may have delivered them")
	}
	if c.DryRun {
		fmt.Fprintln(w, "dry run: nothing was changed")
	}
}

func (c *Retire) next(t *selection.Table, r store.RetireReport) string {
	switch {
	case c.DryRun && c.given(r) != "":
		return "outrider retire " + output.Quote(c.Destination) + t.Args() + " --yes"
	case c.DryRun:
		return "outrider retire " + output.Quote(c.Destination) + t.Args()
	default:
		return "outrider status" + t.Args()
	}
}
