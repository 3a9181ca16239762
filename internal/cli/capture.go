package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/internal/filter"
	"github.com/outrider-dev/outrider/ops"
)

type captureCmd struct {
	Resync captureResyncCmd `cmd:"" help:"Copy the rows that capture missed, and resume it after a loss."`
	Remove captureRemoveCmd `cmd:"" help:"Stop capture, and drop its slot or trigger."`
}

// captureFlags are shared by the capture commands.
type captureFlags struct {
	selection
	Yes bool `help:"Make the change. Without this flag, the command only describes it."`
	auditReason
}

// captureTarget is the database on which a capture command works.
type captureTarget struct {
	capture.Admin
	status  *capture.Status
	audit   *ops.AuditLog
	service *ops.Service
}

func (c *captureFlags) withTarget(a *app, scope capture.Scope, f func(captureTarget) error) error {
	return exitFor(withLocalService(a, &c.selection, canInspect, func(s *ops.Service) (err error) {
		t := captureTarget{Admin: drivers.CaptureAdmin(s.Config().DB, s.Config().Dialect), audit: s.AuditLog, service: s}
		t.Warn = a.captureWarning
		if t.status, err = t.DB.Verify(a.ctx, scope); err != nil {
			return err
		}
		return f(t)
	}))
}

func (a *app) captureWarning(text string) { a.say("warning: %s", runnable(printable(text), a.flags)) }

type captureResyncCmd struct {
	captureFlags
	Since  string `xor:"rows" placeholder:"TIME" help:"Copy only the rows created since this time or age, such as 2026-01-02T15:04Z or 6h. Requires table.created_at."`
	NoCopy bool   `xor:"rows" help:"Copy no rows, and accept the gap."`
	Failed bool   `xor:"rows" help:"Only repair and retry the copies of an adopted table on which the mapping has failed."`
}

func (*captureResyncCmd) Help() string {
	return "Copies the table's rows that have no event in the outbox, replaces a lost slot or trigger, and records the gap in the audit log. " +
		"Events whose ID was reused are copied again with a new ID. " +
		"Messages and deleted rows from the gap cannot be recovered. Running relays resume by themselves."
}

type captureResyncView struct {
	Problem  string   `json:"problem"`
	GapStart *instant `json:"gap_start,omitempty"`
	Rows     int64    `json:"rows"`
	Resynced bool     `json:"resynced"`
	// ReusedIDs is the number of events that are copied again, because an earlier event has their ID.
	ReusedIDs int64  `json:"reused_ids,omitempty"`
	Warning   string `json:"warning,omitempty"`
}

func (c *captureResyncCmd) Run(a *app) error {
	src, err := c.one(a)
	since, validTime := filter.ParseTime(c.Since, time.Now())
	switch {
	case err != nil:
		return err
	case src.Captured == nil:
		return usagef("resync needs the table mapping: use --config with a source that has capture")
	case !validTime:
		return usagef("--since must be a time such as 2026-01-02T15:04Z or an age such as 6h, got %q", c.Since)
	case c.Yes && strings.TrimSpace(c.Reason) == "":
		return usagef("--reason is required with --yes")
	}
	if c.Failed {
		return c.recopy(a, src)
	}
	spec, rows := drivers.CaptureSpec(src), capture.Backfill{Skip: c.NoCopy, Since: since}
	return c.withTarget(a, capture.Scope{Mapping: &spec.Mapping}, func(t captureTarget) error {
		repair, err := t.DB.PlanResync(a.ctx, spec, t.status, rows)
		if err != nil {
			return err
		}
		view := captureResyncView{Problem: t.status.Problem, Rows: repair.Rows, ReusedIDs: repair.Reused, Resynced: c.Yes}
		if !repair.KeepsSlot {
			view.GapStart = timeOrNil(t.status.CapturedUntil)
		}
		if repair.Rows > 1 {
			view.Warning = repair.OrderWarning()
		}
		if !c.Yes {
			next := "outrider capture resync" + c.flags() + c.rowFlags() + " --yes --reason TEXT"
			if repair.NeedsRelay {
				next = "outrider run -c " + quote(c.File)
			}
			return a.print(view, func(w io.Writer) { writeResyncPreview(w, t.status, repair, view.Warning) }, next)
		}
		result, err := c.resync(a, t, spec, rows, repair)
		if err != nil {
			return err
		}
		view.Rows, view.ReusedIDs = result.Copied, result.Reissued
		return a.print(view, func(w io.Writer) {
			fmt.Fprintf(w, "capture was resynced; copied %s\n", plural(int(view.Rows), "row", "rows"))
			if view.ReusedIDs > 0 {
				fmt.Fprintf(w, "copied %s with a new ID\n", plural(int(view.ReusedIDs), "event", "events"))
			}
		}, "outrider status"+c.flags())
	})
}

func (c *captureResyncCmd) resync(a *app, t captureTarget, spec capture.Spec, rows capture.Backfill, repair *capture.Repair) (result capture.Result, err error) {
	if err := cmp.Or(repair.Err(), t.audit.Ready(a.ctx)); err != nil {
		return result, err
	}
	record := ops.AuditRecord{Action: "capture.resync", Reason: c.Reason, Count: repair.Rows + repair.Reused,
		Filter: strings.TrimSpace(c.rowFlags()), Detail: describeGap(t.status)}
	err = t.audit.Audited(a.ctx, a.actor(), record, func() (err error) {
		result, err = t.Resync(a.ctx, spec, rows)
		return err
	})
	return result, err
}

func (c *captureResyncCmd) rowFlags() string {
	switch {
	case c.NoCopy:
		return " --no-copy"
	case c.Since != "":
		return option("since", c.Since)
	}
	return ""
}

func describeGap(s *capture.Status) string {
	switch {
	case s.Health != capture.Lost:
		return "capture is " + string(s.Health) + ", and no loss is recorded"
	case s.Continues || s.CapturedUntil.IsZero():
		return s.Problem
	}
	return s.Problem + "; the last checkpoint was at " + stamp(s.CapturedUntil)
}

func writeResyncPreview(w io.Writer, s *capture.Status, r *capture.Repair, warning string) {
	fmt.Fprintln(w, printable(describeGap(s)))
	fmt.Fprintf(w, "a resync would copy %s without an event in the outbox; messages and deleted rows cannot be recovered\n", plural(int(r.Rows), "row", "rows"))
	if r.Rows > 0 {
		fmt.Fprintln(w, "this includes rows whose events were cleaned up or that precede capture; --since omits older rows")
	}
	if r.Reused > 0 {
		fmt.Fprintf(w, "it would copy %s with a new ID, and derive all later IDs from the row's ID and content\n", plural(int(r.Reused), "event", "events"))
	}
	if r.NeedsRelay {
		fmt.Fprintln(w, "no relay reads the slot, which may still supply these rows; start one, then repeat this command")
	}
	if warning != "" {
		fmt.Fprintln(w, "warning:", printable(warning))
	}
}

type captureRemoveCmd struct{ captureFlags }

func (*captureRemoveCmd) Help() string {
	return "Events that were already captured are still delivered. Changes that are still in the slot are discarded, " +
		"so stop the writers and let capture catch up first. A publication that you named is kept."
}

func (c *captureRemoveCmd) Run(a *app) error {
	return c.withTarget(a, capture.Scope{SkipEvents: true}, func(t captureTarget) error {
		view := struct {
			Installed bool `json:"installed"`
			Removed   bool `json:"removed"`
		}{t.status != nil, t.status != nil && c.Yes}
		report := func(text, next string) error {
			return a.print(view, func(w io.Writer) { fmt.Fprintln(w, printable(text)) }, next)
		}
		if t.status == nil {
			return report("nothing to do: capture is not installed, or this role cannot read outbox_capture", "outrider status"+c.flags())
		}
		object := fmt.Sprintf("trigger %s of table %s", t.status.Object, t.status.Table)
		if t.status.Mode == capture.Log {
			object = fmt.Sprintf("slot %s of table %s, with any changes after %s", t.status.Object, t.status.Table, stamp(t.status.CapturedUntil))
			if !t.status.Slot.Exists || t.status.Slot.Foreign {
				object = fmt.Sprintf("the capture state of table %s, which has no slot in this database", t.status.Table)
			}
		}
		if !c.Yes {
			return report("would drop "+object, "outrider capture remove"+c.flags()+" --yes")
		}
		record := ops.AuditRecord{Action: "capture.remove", Reason: c.Reason, Detail: object}
		if err := t.audit.Audited(a.ctx, a.actor(), record, func() error { return t.Remove(a.ctx) }); err != nil {
			return err
		}
		if t.status.IsCopy() {
			return report("dropped "+object, "remove the further destinations from the configuration; to delete their copies, run the statement that outrider doctor then prints")
		}
		return report("dropped "+object, "remove capture and table from the source's configuration")
	})
}
