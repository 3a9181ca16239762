package migration

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/ops"
)

// Capture is the command capture.
type Capture struct {
	Resync captureResyncCmd `cmd:"" help:"Copy the rows that capture missed, and resume it after a loss."`
	Remove captureRemoveCmd `cmd:"" help:"Stop capture, and drop its slot or trigger."`
}

// captureFlags are shared by the capture commands.
type captureFlags struct {
	selection.Flags
	Yes bool `help:"Make the change. Without this flag, the command only describes it."`
	command.AuditReason
}

// captureTarget is the database on which a capture command works.
type captureTarget struct {
	capture.Admin
	status  *capture.Status
	audit   *ops.AuditLog
	service *ops.Service
}

func withCaptureTarget(t *selection.Table, verified capture.Scope, f func(captureTarget) (*output.Result, error)) (*output.Result, error) {
	return command.WithExitCode(selection.WithLocalService(t, selection.CanInspect, func(s *ops.Service) (_ *output.Result, err error) {
		target := captureTarget{Admin: drivers.CaptureAdmin(s.Config().DB, s.Config().Dialect), audit: s.AuditLog, service: s}
		target.Warn = t.Warn
		if target.status, err = target.DB.Verify(t.Ctx, verified); err != nil {
			return nil, err
		}
		return f(target)
	}))
}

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
	Problem  string          `json:"problem"`
	GapStart *output.Instant `json:"gap_start,omitempty"`
	Rows     int64           `json:"rows"`
	Resynced bool            `json:"resynced"`
	// ReusedIDs is the number of events that are copied again, because an earlier event has their ID.
	ReusedIDs int64 `json:"reused_ids,omitempty"`
	// OlderRows is how many of a preview's Rows were created before StartedAt, when capture was installed without them.
	OlderRows int64           `json:"older_rows,omitempty"`
	StartedAt *output.Instant `json:"started_at,omitempty"`
}

func (c *captureResyncCmd) Run(t *selection.Table) (*output.Result, error) {
	src, err := t.OneSource()
	since, validTime := filter.ParseTime(c.Since, time.Now())
	switch {
	case err != nil:
		return nil, err
	case src.Captured == nil:
		return nil, command.Usagef("resync needs the table mapping: use --config with a source that has capture")
	case !validTime:
		return nil, command.Usagef("--since must be a time such as 2026-01-02T15:04Z or an age such as 6h, got %q", c.Since)
	case c.Yes && strings.TrimSpace(c.Reason) == "":
		return nil, command.Usagef("--reason is required with --yes")
	}
	if c.Failed {
		return c.recopy(t, src)
	}
	spec, rows := drivers.CaptureSpec(src), capture.Backfill{Skip: c.NoCopy, Since: since}
	return withCaptureTarget(t, capture.Scope{Mapping: &spec.Mapping}, func(target captureTarget) (*output.Result, error) {
		repair, err := target.DB.PlanResync(t.Ctx, spec, target.status, rows)
		if err != nil {
			return nil, err
		}
		view := captureResyncView{Problem: target.status.Problem, Rows: repair.Rows, ReusedIDs: repair.Reused, Resynced: c.Yes}
		if !repair.KeepsSlot {
			view.GapStart = output.TimeOrNil(target.status.CapturedUntil)
		}
		if err := repair.CheckOrder(); err != nil && repair.Rows > 1 {
			return nil, err
		}
		if !c.Yes {
			older, err := repair.OlderRows(t.Ctx, rows)
			if err != nil {
				return nil, err
			}
			view.OlderRows, view.StartedAt = older.Count, output.TimeOrNil(older.Before)
			next := c.afterPreview(t, target.status, repair, older)
			return t.Result(view, func(w io.Writer) { writeResyncPreview(w, target.status, repair, older) }, next), nil
		}
		done, err := c.resync(t, target, spec, rows, repair)
		if err != nil {
			return nil, err
		}
		view.Rows, view.ReusedIDs = done.Copied, done.Reissued
		return t.Result(view, func(w io.Writer) {
			fmt.Fprintf(w, "capture was resynced; copied %s\n", output.Plural(int(view.Rows), "row", "rows"))
			if view.ReusedIDs > 0 {
				fmt.Fprintf(w, "copied %s with a new ID\n", output.Plural(int(view.ReusedIDs), "event", "events"))
			}
		}, "outrider status"+t.Args()), nil
	})
}

// afterPreview returns the next step, which copies no row that the installation excluded.
func (c *captureResyncCmd) afterPreview(t *selection.Table, s *capture.Status, r *capture.Repair, older capture.OlderRows) string {
	flags := c.rowFlags()
	switch {
	case r.NeedsRelay:
		return "outrider run -c " + output.Quote(t.File)
	case older.Unknown:
		return "to omit the rows that precede capture, map table.created_at and repeat this command; to send them too, add --yes --reason TEXT"
	case s.Health != capture.Lost && r.Rows+r.Reused == older.Count:
		return "outrider status" + t.Args()
	case older.Count > 0:
		flags = output.Option("since", output.Stamp(older.Before))
	}
	return "outrider capture resync" + t.Args() + flags + " --yes --reason TEXT"
}

func (c *captureResyncCmd) resync(t *selection.Table, target captureTarget, spec capture.Spec, rows capture.Backfill, repair *capture.Repair) (result capture.Result, err error) {
	if err := cmp.Or(repair.Err(), target.audit.Ready(t.Ctx)); err != nil {
		return result, err
	}
	record := ops.AuditRecord{Action: "capture.resync", Reason: c.Reason, Count: repair.Rows + repair.Reused,
		Filter: strings.TrimSpace(c.rowFlags()), Detail: describeGap(target.status)}
	err = target.audit.Audited(t.Ctx, t.Actor(), record, func() (err error) {
		ctx, stop := interruptible(t.Ctx)
		defer stop()
		result, err = target.Resync(ctx, spec, rows)
		return err
	})
	return result, err
}

func (c *captureResyncCmd) rowFlags() string {
	switch {
	case c.NoCopy:
		return " --no-copy"
	case c.Since != "":
		return output.Option("since", c.Since)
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
	return s.Problem + "; the last checkpoint was at " + output.Stamp(s.CapturedUntil)
}

func writeResyncPreview(w io.Writer, s *capture.Status, r *capture.Repair, older capture.OlderRows) {
	fmt.Fprintln(w, output.Printable(describeGap(s)))
	fmt.Fprintf(w, "a resync would copy %s without an event in the outbox; messages and deleted rows cannot be recovered\n", output.Plural(int(r.Rows), "row", "rows"))
	if older.Count > 0 {
		fmt.Fprintf(w, "  %s created since capture started at %s: the gap, and any whose events were cleaned up\n",
			output.Plural(int(r.Rows-older.Count), "row", "rows"), output.Stamp(older.Before))
		fmt.Fprintf(w, "  %s, which the destinations may never have received; --since omits them\n", output.Plural(int(older.Count), "older row", "older rows"))
	} else if r.Rows > 0 {
		fmt.Fprintln(w, "this includes rows whose events were cleaned up or that precede capture; --since omits older rows")
	}
	if r.Reused > 0 {
		fmt.Fprintf(w, "it would copy %s with a new ID, and derive all later IDs from the row's ID and content\n", output.Plural(int(r.Reused), "event", "events"))
	}
	if r.NeedsRelay {
		fmt.Fprintln(w, "no relay reads the slot, which may still supply these rows; start one, then repeat this command")
	}
}

type captureRemoveCmd struct{ captureFlags }

func (*captureRemoveCmd) Help() string {
	return "Events that were already captured are still delivered. Changes that are still in the slot are discarded, " +
		"so stop the writers and let capture catch up first. A publication that you named is kept."
}

func (c *captureRemoveCmd) Run(t *selection.Table) (*output.Result, error) {
	return withCaptureTarget(t, capture.Scope{SkipEvents: true}, func(target captureTarget) (*output.Result, error) {
		view := struct {
			Installed bool `json:"installed"`
			Removed   bool `json:"removed"`
		}{target.status != nil, target.status != nil && c.Yes}
		report := func(text, next string) (*output.Result, error) {
			return t.Result(view, func(w io.Writer) { fmt.Fprintln(w, output.Printable(text)) }, next), nil
		}
		if target.status == nil {
			return report("nothing to do: capture is not installed, or this role cannot read outbox_capture", "outrider status"+t.Args())
		}
		object := fmt.Sprintf("trigger %s of table %s", target.status.Object, target.status.Table)
		if target.status.Mode == capture.Log {
			object = fmt.Sprintf("slot %s of table %s, with any changes after %s", target.status.Object, target.status.Table, output.Stamp(target.status.CapturedUntil))
			if !target.status.Slot.Exists || target.status.Slot.Foreign {
				object = fmt.Sprintf("the capture state of table %s, which has no slot in this database", target.status.Table)
			}
		}
		if err := target.refuseServedCopies(t); err != nil {
			return nil, err
		}
		if !c.Yes {
			return report("would drop "+object, "outrider capture remove"+t.Args()+" --yes")
		}
		record := ops.AuditRecord{Action: "capture.remove", Reason: c.Reason, Detail: object}
		if err := target.audit.Audited(t.Ctx, t.Actor(), record, func() error { return target.Remove(t.Ctx) }); err != nil {
			return nil, err
		}
		if target.status.IsCopy() {
			return report("dropped "+object, "remove the further destinations from the configuration; to delete their copies, run the statement that outrider doctor then prints")
		}
		return report("dropped "+object, "remove capture and table from the source's configuration")
	})
}

// refuseServedCopies keeps the trigger of copies that a relay is delivering. Its destinations would otherwise miss all further rows.
func (target captureTarget) refuseServedCopies(t *selection.Table) error {
	if !target.status.IsCopy() {
		return nil
	}
	relay, err := drivers.RunningRelay(t.Ctx, target.service.Config().Store)
	if err != nil || relay == "" {
		return err
	}
	return outrider.WithHint(fmt.Errorf("the relay %s is delivering the copies of table %s", relay, target.status.Table),
		"first remove the further destinations, and the application's listeners for this table, and reload or restart the relays")
}
