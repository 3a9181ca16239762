package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/adopt"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/daemon"
	"github.com/outrider-dev/outrider/migrate"
)

type adoptCmd struct {
	selection
	Table string `required:"" placeholder:"TABLE" help:"The existing outbox table. Use SCHEMA.TABLE for a table in another schema."`
	Check bool   `help:"Print only the findings, and exit with status 1 if there are any. Checks the table's mapping in FILE if there is one."`
}

// adoptView is the report as JSON.
type adoptView struct {
	Library  string          `json:"library,omitempty"`
	Mapping  []mappingView   `json:"mapping,omitempty"`
	Notes    []string        `json:"notes,omitempty"`
	Rows     int64           `json:"rows_seen,omitempty"`
	Findings []adopt.Finding `json:"findings"`
}

type mappingView struct {
	Key   string `json:"key"`
	Value string `json:"value"`
	Why   string `json:"why,omitempty"`
}

func (c *adoptCmd) Run(a *app) error {
	src, err := c.one(a)
	if err != nil {
		return err
	}
	db, dialect, err := daemon.LookDB(src)
	if err != nil {
		return err
	}
	defer db.Close() // nothing was written
	if name := c.Table[strings.LastIndexByte(c.Table, '.')+1:]; name == "outbox_events" && migrate.Check(a.ctx, db, migrate.Options{Dialect: dialect}) == nil {
		return outrider.WithHint(errors.New("cannot adopt outbox_events: it is Outrider's own table and needs no mapping"),
			"outrider dev"+c.flags()+" --to URL, or outrider run -c FILE")
	}
	var r *adopt.Report
	if c.Check && src.Table != nil && adopt.Same(a.ctx, db, dialect, src.Table.Name, c.Table) {
		r, err = adopt.Judge(a.ctx, db, dialect, *src.Table)
	} else {
		r, err = adopt.Look(a.ctx, db, dialect, c.Table)
	}
	if err != nil {
		return daemon.Explain(err)
	}
	view := adoptView{Library: r.Preset, Rows: r.Rows, Findings: r.Finding}
	if view.Findings == nil {
		view.Findings = []adopt.Finding{}
	}
	next := "outrider migrate up --set rows" + c.flags() + " (creates the relay's tables); then add a destination with from: earliest; see docs/guides/adopting.md"
	if r.Tasks {
		next = "outrider migrate up --set rows" + c.flags() + " (creates the worker's tables); then write a worker; see docs/guides/tasks.md"
	}
	if c.Check {
		next = ""
	} else {
		view.Notes = r.Notes
		for _, x := range r.Lines {
			view.Mapping = append(view.Mapping, mappingView{x.Key, x.Value, x.Why})
		}
	}
	if a.json {
		err = a.print(view, nil, next)
	} else { // what comes next is a comment: the output is a part of a file
		if !c.Check {
			writeSource(a.out, src, r)
		}
		err = writeFindings(a.out, r, next)
	}
	if err == nil && c.Check && len(r.Finding) > 0 {
		return &ended{nil, exitFailed}
	}
	return err
}

// writeSource writes the part of a configuration that serves the table. Where there is nothing
// to send it is all comments: a relay would mark all rows as delivered.
func writeSource(w io.Writer, src config.Source, r *adopt.Report) {
	if r.Preset != "" {
		fmt.Fprintf(w, "# The columns match the schema of %s.\n", r.Preset)
	}
	if r.Table.Payload == "" && r.Table.Type == "" {
		if r.Tasks {
			fmt.Fprintln(w, "# This table holds tasks. Do not run a relay on it: the tasks would be marked as done without being run.")
			fmt.Fprintln(w, "# Write a worker with the Go package task, and pass it this mapping as a rowstore.Table.")
		} else {
			fmt.Fprintln(w, "# No payload column was recognized. Set payload, uncomment the mapping and add it to a source.")
		}
		fmt.Fprintln(w, "# This mapping was inferred from the table's definition and rows. Review every line before using it.")
		r.WriteMapping(w, "# ")
		writeNotes(w, r.Notes)
		return
	}
	fmt.Fprintln(w, "# This mapping was inferred from the table's definition and rows. Review every line before using it.")
	fmt.Fprintf(w, "sources:\n  - name: adopted\n    %s:\n", src.Dialect())
	if src.SQLite != nil {
		fmt.Fprintf(w, "      path: %q\n", src.SQLite.Path)
	} else {
		fmt.Fprintln(w, "      dsn: {env: OUTRIDER_DSN}")
	}
	r.WriteMapping(w, "    ")
	writeNotes(w, r.Notes)
}

func writeNotes(w io.Writer, notes []string) {
	for _, note := range notes {
		fmt.Fprintln(w, "# "+adopt.Comment(note))
	}
}

func writeFindings(w io.Writer, r *adopt.Report, next string) error {
	if r.Rows > 0 {
		fmt.Fprintf(w, "# The findings are based on a sample of %d rows.\n", r.Rows)
	}
	for _, f := range r.Finding {
		fmt.Fprintf(w, "# %s: %s\n#   evidence: %s\n", f.Name, adopt.Comment(f.What), line(f.Evidence, 500))
		if f.Fix != "" {
			fmt.Fprintf(w, "#   fix: %s\n", adopt.Comment(f.Fix))
		}
	}
	if len(r.Finding) == 0 {
		fmt.Fprintln(w, "# No findings.")
	}
	if next == "" {
		return nil
	}
	_, err := fmt.Fprintf(w, "# next: %s\n", next)
	return err
}
