package setup

import (
	"database/sql"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/app/adopt/pollquery"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/config/dburl"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
)

// Adopt is the command adopt.
type Adopt struct {
	selection.Flags
	Table    string `placeholder:"TABLE" help:"The existing outbox table. Use SCHEMA.TABLE for a table in another schema. Required, except with --verify."`
	Check    bool   `help:"Print only the findings, and exit with status 1 if there are any. Checks the table's mapping in FILE if there is one."`
	To       string `placeholder:"URL" help:"Print a complete configuration for this destination, such as kafka://host:9092/topic. Omit the topic if it depends on the row. For tasks, the application's HTTP endpoint."`
	Preview  bool   `help:"Count the rows that would be sent, left alone or not recognized, and show the first messages. Uses the table's mapping in FILE if there is one."`
	Limit    int    `default:"5" placeholder:"N" help:"Number of messages that --preview shows, up to 100. Default: 5."`
	Query    string `placeholder:"SQL" help:"The statement with which your publisher selects pending rows, or @FILE, or - for standard input. The pending condition and the order are derived from it, and the rows that both select are compared. The statement is not run."`
	NoInput  bool   `help:"Do not ask questions on a terminal. Write them to the output as required keys."`
	Embedded bool   `help:"Print the mapping for embedded mode in Spring or for a Go service: a file without addresses or secrets, and the settings that complete it. With --verify, --check or --preview, FILE is such a file, and --db is its database."`
	verifyFlags
}

// AdoptView is the report as JSON.
type AdoptView struct {
	Library   string             `json:"library,omitempty"`
	Mapping   []mappingView      `json:"mapping,omitempty"`
	Config    string             `json:"config,omitempty"`
	Changes   []string           `json:"changes,omitempty"`
	Notes     []string           `json:"notes,omitempty"`
	Assumed   []adopt.Assumption `json:"assumptions,omitempty"`
	Rows      int64              `json:"rows_seen,omitempty"`
	Findings  []adopt.Finding    `json:"findings"`
	Questions []adopt.Question   `json:"questions,omitempty"`
	Columns   []adopt.ColumnUse  `json:"columns,omitempty"`
	publisherView
}

type mappingView struct {
	Key   string `json:"key"`
	Value string `json:"value"`
	Why   string `json:"why,omitempty"`
}

func (c *Adopt) Run(t *selection.Table) (*output.Result, error) {
	if err := c.verifyFlags.check(t); err != nil {
		return nil, err
	}
	switch {
	case c.Verify:
		return c.verify(t)
	case c.Table == "":
		return nil, command.Usagef("missing flags: --table=TABLE")
	case c.Check && (c.Preview || c.To != ""):
		return nil, command.Usagef("--check cannot be used with --preview or --to")
	case c.Limit < 0 || c.Limit > 100:
		return nil, command.Usagef("--limit must be between 0 and 100")
	}
	src, err := c.source(t)
	if err != nil {
		return nil, err
	}
	db, dialect, err := drivers.OpenApplicationDB(src)
	if err != nil {
		return nil, err
	}
	defer db.Close() // nothing was written
	own := migrate.Options{Dialect: dialect}
	if src.PostgresSchema() != "" {
		own.Schema, _ = rowstore.CutName(c.Table)
	}
	if name := c.Table[strings.LastIndexByte(c.Table, '.')+1:]; name == "outbox_events" && migrate.Check(t.Ctx, db, own) == nil {
		return nil, outrider.WithHint(errors.New("cannot adopt outbox_events: it is Outrider's own table and needs no mapping"),
			"outrider dev"+t.Args()+" --to URL, or outrider run -c FILE")
	}
	d := c.dialog(t)
	q, err := c.readQuery(t, db, dialect, d)
	if err != nil {
		return nil, err
	}
	r, err := c.inspect(t, db, src, q)
	if err != nil {
		return nil, drivers.Explain(err)
	}
	if r.Configured() { // doctor reports them, because it also knows the destinations
		r.Finding = slices.DeleteFunc(r.Finding, func(f adopt.Finding) bool { return f.Name == adopt.NullPayloads })
	}
	if r.Configured() {
		for _, message := range drivers.StartRefusals(t.Ctx, src) {
			r.Finding = slices.Insert(r.Finding, 0, adopt.Finding{Name: "refused", What: "the source does not start", Evidence: "the definition of " + r.Table.Name, Fix: message})
		}
	}
	for i, f := range r.Finding {
		if src.Captured != nil && r.Configured() && (f.Name == "not-except" || f.Name == "library-rows") {
			r.Finding[i].Fix += "; " + withoutCapture
		}
	}
	if src.MySQL != nil {
		if err := r.ConsiderClientZone(dburl.LocalZone(t.DB)); err != nil {
			return nil, drivers.Explain(err)
		}
	}
	if err := r.ConsiderDestination(c.To); err != nil {
		return nil, drivers.Explain(err)
	}
	if d != nil {
		d.complete(r, func(item rowstore.Table) error { return rowstore.Check(t.Ctx, db, dialect, item) })
	}
	var provisional []string
	if c.Preview {
		if provisional, err = r.AnswerProvisionally(); err != nil {
			return nil, drivers.Explain(err)
		}
	}
	publisher, err := c.examinePublisher(t, db, dialect, q, r)
	if err != nil {
		return nil, drivers.Explain(err)
	}
	if !c.Preview && !c.Check {
		r.AddFollowUps()
	}
	section, err := c.section(r)
	if err != nil {
		return nil, err
	}
	if c.Preview {
		return c.preview(t, db, src, r, section, provisional)
	}
	if keys := requiredKeys(r); len(keys) > 0 && d == nil && !c.Check && !t.JSON { // the output is usually redirected to a file
		t.Say("warning: the configuration is incomplete; fill in the keys that are marked as required: %s", strings.Join(keys, ", "))
	}
	return c.report(t, src, r, section, publisher)
}

func (c *Adopt) inspect(t *selection.Table, db *sql.DB, src config.Source, q *pollquery.Query) (*adopt.Report, error) {
	if src.Captured != nil {
		table := *src.Captured
		table.Delivered = "delete" // like capture, this treats every row as an event and needs no state
		src.Table = &table
	}
	dialect := src.Dialect()
	if (c.Check || c.Preview) && src.Table != nil && adopt.Same(t.Ctx, db, dialect, src.Table.Name, c.Table) {
		return adopt.JudgeWithState(t.Ctx, db, dialect, *src.Table, src.PostgresSchema(), t.Config.MaxAttemptsOf(src))
	}
	return c.infer(t, db, dialect, q)
}

func (c *Adopt) next(r *adopt.Report) string {
	save, verify, start := "save this output as FILE", "outrider adopt --verify -c FILE", "outrider migrate up -c FILE; outrider run -c FILE; see docs/guides/adopting.md"
	if c.Embedded {
		const file = "outrider.yaml"
		save, verify = "save this output as "+file, "outrider adopt --verify --embedded --db DSN -c "+file
		start = "add the settings above, and deploy the application; see docs/guides/go.md or docs/guides/spring-embedded.md"
	}
	if len(r.Missing) > 0 {
		start = "to see which rows would run: " + strings.Replace(verify, "--verify", "--preview --table TABLE", 1) + "; " + start
	}
	if len(r.Changes) > 0 {
		start = "run the statements above; " + start
	}
	if start = "stop your publisher; " + start; len(r.Missing) == 0 { // the publisher does not write what is missing
		start = verify + " while your publisher runs; " + start
	}
	if change := r.RequiredChange(); change != "" { // --verify also refuses the table without it
		start = "make the ID unique, which --verify and migrate up require: " + adopt.Comment(change) + "; " + start
	}
	switch {
	case c.Check:
		return ""
	case len(r.Questions()) > 0, r.Tasks && c.To == "" && !c.Embedded:
		return save + " and complete the lines marked as required; " + start
	case c.To != "", c.Embedded:
		return save + "; " + start
	}
	return save + " and add a destination; " + start
}

func (c *Adopt) report(t *selection.Table, src config.Source, r *adopt.Report, section config.Section, publisher publisherView) (_ *output.Result, err error) {
	view := AdoptView{Library: r.Preset, Rows: r.Rows, Findings: append([]adopt.Finding{}, r.Finding...), publisherView: publisher}
	if !c.Check {
		var text strings.Builder
		c.writeAdopted(t, &text, src, r, section)
		view.Notes, view.Config, view.Changes = r.Notes, text.String(), r.Changes
		view.Questions, view.Columns, view.Assumed = r.Questions(), r.Columns, r.Assumptions
		for _, x := range r.Lines {
			view.Mapping = append(view.Mapping, mappingView{x.Key, x.Value, x.Why})
		}
	}
	for _, f := range r.Finding {
		if r.Large && f.Name == adopt.NoIndex { // the findings are easy to miss in a redirected file
			t.Say("warning: the table has over a million rows, and %s; run: %s", f.What, f.Fix)
		}
	}
	var next string
	if t.JSON { // in text, it is a comment like the findings, because the output is a configuration file
		next = c.next(r)
	}
	if c.Check && len(r.Finding) > 0 {
		err = &command.ExitError{Code: command.ExitFailed}
	}
	return t.Result(view, func(w io.Writer) {
		fmt.Fprint(w, view.Config)
		publisher.write(w, c.Check)
		writeFindings(w, r, c.next(r))
	}, next), err
}

func writeFindings(w io.Writer, r *adopt.Report, next string) {
	if r.Rows > 0 {
		fmt.Fprintf(w, "# The findings are based on a sample of %d rows.\n", r.Rows)
	}
	for _, f := range r.Finding {
		fmt.Fprintf(w, "# %s: %s\n#   evidence: %s\n", f.Name, adopt.Comment(f.What), output.Line(f.Evidence, 500))
		if f.Fix != "" {
			fmt.Fprintf(w, "#   fix: %s\n", adopt.Comment(f.Fix))
		}
	}
	if len(r.Finding) == 0 {
		fmt.Fprintln(w, "# No findings.")
	}
	if next != "" {
		fmt.Fprintf(w, "# next: %s\n", next)
	}
}
