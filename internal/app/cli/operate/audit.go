package operate

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

// Audit is the command audit.
type Audit struct {
	List   auditListCmd   `cmd:"" help:"List recorded changes, newest first."`
	Verify auditVerifyCmd `cmd:"" help:"Check that no entry was modified or deleted, and print the head hash."`
}

type auditListCmd struct {
	selection.Flags
	Actor       string `placeholder:"NAME" help:"Only changes by this user."`
	Action      string `placeholder:"ACTION" help:"Only this action, such as skip, redrive or redrive.approve."`
	Operation   string `placeholder:"ID" help:"Only the entries of this operation."`
	Destination string `placeholder:"NAME" help:"Only changes for this destination."`
	Since       string `placeholder:"TIME" help:"Only entries from this time, date or age, such as 2h."`
	Until       string `placeholder:"TIME" help:"Only entries before this time, date or age."`
	Cursor      string `placeholder:"ID" help:"Continue with the entries that are older than this one."`
	Limit       int    `default:"50" placeholder:"N" help:"Maximum number of entries, up to 1000. Default: 50."`
}

func (c *auditListCmd) Scope() selection.Scope {
	return selection.Scope{Reads: c.Cursor == "" && c.Operation == "", Operation: c.Operation, PerSource: c.Operation == "", Stored: true}
}

func (c *auditListCmd) Run(t *selection.Table) (*output.Result, error) {
	var table string
	if t.Tasks { // a source with only workers can have its tasks in an adopted table
		table = "outbox_tasks"
	}
	return command.WithExitCode(selection.WithService(t, selection.CanReadAudit, func(s selection.Service) (*output.Result, error) {
		page, err := s.ListAudit(t.Ctx, ops.AuditRequest{
			Actor: c.Actor, Action: c.Action, Operation: c.Operation, Destination: c.Destination,
			Table: table, Since: c.Since, Until: c.Until, Cursor: c.Cursor, Limit: c.Limit,
		})
		if err != nil {
			return nil, err
		}
		next := "outrider audit verify"
		if page.Next != "" {
			next = "outrider audit list" + output.OptionIfSet("actor", c.Actor) + output.OptionIfSet("action", c.Action) +
				output.OptionIfSet("operation", c.Operation) + output.OptionIfSet("destination", c.Destination) +
				output.OptionIfSet("since", c.Since) + output.OptionIfSet("until", c.Until) + output.Option("cursor", page.Next)
		}
		return t.Result(page, func(w io.Writer) { writeAudit(w, page.Entries) }, t.TextOnly(next+t.Args())), nil
	}))
}

func writeAudit(w io.Writer, entries []ops.AuditEntry) {
	if len(entries) == 0 {
		fmt.Fprintln(w, "no audit entries")
	}
	for _, e := range entries {
		fmt.Fprintln(w, output.Line(fmt.Sprintf("%s %s %s by %s (%s)", e.ID, output.Stamp(e.At), e.Action, e.Actor.Name, cmp.Or(e.Actor.Origin, "-")), 300))
		fields := output.FieldList{Indent: "  "}
		fields.Add("outcome", e.Outcome)
		fields.Add("reason", e.Reason)
		fields.Add("ticket", e.Ticket)
		fields.Add("operation", e.Operation)
		fields.Add("table", e.Table)
		fields.Add("destination", e.Destination)
		fields.Add("filter", e.Filter)
		if e.Count > 0 {
			fields.Add("count", fmt.Sprint(e.Count))
		}
		fields.AddBounds(e.FirstRow, e.LastRow, e.Oldest, e.Newest, output.Stamp)
		fields.Add("detail", e.Detail)
		output.Table(w, fields.Rows...)
	}
}

type auditVerifyCmd struct {
	selection.Flags
	Head string `placeholder:"HASH" help:"A head hash from an earlier run, which the log must still contain."`
}

func (c *auditVerifyCmd) Scope() selection.Scope {
	return selection.Scope{Reads: c.Head == "", PerSource: true, Stored: true}
}

func (*auditVerifyCmd) Help() string {
	return "The exit code is 1 if the log is inconsistent. Keep the head hash outside the database and pass it as --head next time: " +
		"without it, a log whose hashes were all recomputed appears intact."
}

func (c *auditVerifyCmd) Run(t *selection.Table) (*output.Result, error) {
	return command.WithExitCode(selection.WithService(t, selection.CanReadAudit, func(s selection.Service) (*output.Result, error) {
		v, err := s.VerifyAudit(t.Ctx, ops.VerifyAuditRequest{Head: c.Head})
		if err != nil {
			return nil, err
		}
		if !v.Valid {
			r := t.Result(v, func(w io.Writer) { fmt.Fprintln(w, output.Printable(strings.Join(v.Problems, "\n"))) }, "")
			return r, outrider.WithHint(errors.New("the audit log is inconsistent"), "compare outbox_audit with a backup; see docs/guides/access.md#audit-log")
		}
		return t.Result(v, func(w io.Writer) {
			fmt.Fprintf(w, "the audit log is intact: %s\nhead: %s\n", output.Plural(int(v.Entries), "entry", "entries"), cmp.Or(v.Head, "-"))
		}, "outrider audit verify"+output.OptionIfSet("head", v.Head)+t.Args()), nil
	}))
}
