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
	Table string `required:"" placeholder:"TABLE" help:"The table with events, as SCHEMA.TABLE if it is in another schema."`
	Check bool   `help:"Look for danger signs only, of the mapping in FILE if it has the table; exits with 1 if there are any."`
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
		return outrider.WithHint(errors.New("outbox_events is Outrider's own table here: there is nothing to adopt"),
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
	next := "outrider migrate up --set rows" + c.flags() + ", which makes the relay's own tables; docs/ADOPTING.md tells the rest"
	if r.Tasks {
		next = "outrider migrate up --set rows" + c.flags() + ", which makes the tables beside it, and a worker as examples/adopted/websites is one; docs/ADOPTING.md tells the rest"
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
		fmt.Fprintf(w, "# This looks like the table of %s.\n", r.Preset)
	}
	if r.Table.Payload == "" && r.Table.Type == "" {
		if r.Tasks {
			fmt.Fprintln(w, "# These rows are tasks, and no relay can do them: it would mark each as done, with an empty message.")
			fmt.Fprintln(w, "# They need a worker in Go, by package task, which is given this mapping as a rowstore.Table.")
		} else {
			fmt.Fprintln(w, "# Nothing was recognised as what is sent: name it as payload, and make this the table of a source.")
		}
		fmt.Fprintln(w, "# Read each line: what a column is for, only its team knows for certain.")
		r.WriteMapping(w, "# ")
		writeNotes(w, r.Notes)
		return
	}
	fmt.Fprintln(w, "# Read each line: what a column is for, only its team knows for certain.")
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
		fmt.Fprintf(w, "# of a large table %d rows were looked at\n", r.Rows)
	}
	for _, f := range r.Finding {
		fmt.Fprintf(w, "# %s: %s\n#   seen by: %s\n", f.Name, adopt.Comment(f.What), line(f.Evidence, 500))
		if f.Fix != "" {
			fmt.Fprintf(w, "#   fix: %s\n", adopt.Comment(f.Fix))
		}
	}
	if len(r.Finding) == 0 {
		fmt.Fprintln(w, "# no danger signs were found")
	}
	if next == "" {
		return nil
	}
	_, err := fmt.Fprintf(w, "# next: %s\n", next)
	return err
}
