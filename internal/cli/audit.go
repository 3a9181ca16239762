package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
)

type auditCmd struct {
	List   auditListCmd   `cmd:"" help:"List recorded changes, newest first."`
	Verify auditVerifyCmd `cmd:"" help:"Check that no entry was modified or deleted, and print the head hash."`
}

type auditListCmd struct {
	selection
	Actor       string `placeholder:"NAME" help:"Only changes by this user."`
	Action      string `placeholder:"ACTION" help:"Only this action, such as skip, redrive or redrive.approve."`
	Operation   string `placeholder:"ID" help:"Only the entries of this operation."`
	Destination string `placeholder:"NAME" help:"Only changes for this destination."`
	Since       string `placeholder:"TIME" help:"Only entries from this time, date or age, such as 2h."`
	Until       string `placeholder:"TIME" help:"Only entries before this time, date or age."`
	Cursor      string `placeholder:"ID" help:"Continue with the entries that are older than this one."`
	Limit       int    `default:"50" placeholder:"N" help:"Maximum number of entries, up to 1000. Default: 50."`
}

func (c *auditListCmd) Scope() scope {
	return scope{reads: c.Cursor == "" && c.Operation == "", operation: c.Operation, perSource: c.Operation == "", stored: true}
}

func (c *auditListCmd) Run(t *selectedTable) (*result, error) {
	var table string
	if t.Tasks { // a source with only workers can have its tasks in an adopted table
		table = "outbox_tasks"
	}
	return withExitCode(withService(t, canReadAudit, func(s service) (*result, error) {
		page, err := s.ListAudit(t.ctx, ops.AuditRequest{
			Actor: c.Actor, Action: c.Action, Operation: c.Operation, Destination: c.Destination,
			Table: table, Since: c.Since, Until: c.Until, Cursor: c.Cursor, Limit: c.Limit,
		})
		if err != nil {
			return nil, err
		}
		next := "outrider audit verify"
		if page.Next != "" {
			next = "outrider audit list" + optionIfSet("actor", c.Actor) + optionIfSet("action", c.Action) +
				optionIfSet("operation", c.Operation) + optionIfSet("destination", c.Destination) +
				optionIfSet("since", c.Since) + optionIfSet("until", c.Until) + option("cursor", page.Next)
		}
		return t.result(page, func(w io.Writer) { writeAudit(w, page.Entries) }, t.textOnly(next+t.args())), nil
	}))
}

func writeAudit(w io.Writer, entries []ops.AuditEntry) {
	if len(entries) == 0 {
		fmt.Fprintln(w, "no audit entries")
	}
	for _, e := range entries {
		fmt.Fprintln(w, line(fmt.Sprintf("%s %s %s by %s (%s)", e.ID, stamp(e.At), e.Action, e.Actor.Name, cmp.Or(e.Actor.Origin, "-")), 300))
		fields := fieldList{indent: "  "}
		fields.add("outcome", e.Outcome)
		fields.add("reason", e.Reason)
		fields.add("ticket", e.Ticket)
		fields.add("operation", e.Operation)
		fields.add("table", e.Table)
		fields.add("destination", e.Destination)
		fields.add("filter", e.Filter)
		if e.Count > 0 {
			fields.add("count", fmt.Sprint(e.Count))
		}
		fields.addBounds(e.FirstRow, e.LastRow, e.Oldest, e.Newest)
		fields.add("detail", e.Detail)
		table(w, fields.rows...)
	}
}

type auditVerifyCmd struct {
	selection
	Head string `placeholder:"HASH" help:"A head hash from an earlier run, which the log must still contain."`
}

func (c *auditVerifyCmd) Scope() scope {
	return scope{reads: c.Head == "", perSource: true, stored: true}
}

func (*auditVerifyCmd) Help() string {
	return "The exit code is 1 if the log is inconsistent. Keep the head hash outside the database and pass it as --head next time: " +
		"without it, a log whose hashes were all recomputed appears intact."
}

func (c *auditVerifyCmd) Run(t *selectedTable) (*result, error) {
	return withExitCode(withService(t, canReadAudit, func(s service) (*result, error) {
		v, err := s.VerifyAudit(t.ctx, ops.VerifyAuditRequest{Head: c.Head})
		if err != nil {
			return nil, err
		}
		if !v.Valid {
			r := t.result(v, func(w io.Writer) { fmt.Fprintln(w, printable(strings.Join(v.Problems, "\n"))) }, "")
			return r, outrider.WithHint(errors.New("the audit log is inconsistent"), "compare outbox_audit with a backup; see docs/guides/access.md#audit-log")
		}
		return t.result(v, func(w io.Writer) {
			fmt.Fprintf(w, "the audit log is intact: %s\nhead: %s\n", plural(int(v.Entries), "entry", "entries"), cmp.Or(v.Head, "-"))
		}, "outrider audit verify"+optionIfSet("head", v.Head)+t.args()), nil
	}))
}
