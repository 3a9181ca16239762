package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
	eventschema "github.com/outrider-dev/outrider/schema"
)

// Schema is the command schema.
type Schema struct {
	Check    schemaCheckCmd    `cmd:"" help:"Check that the versions in a schema directory are compatible."`
	Test     schemaTestCmd     `cmd:"" help:"Validate recent stored events against a proposed schema."`
	Versions schemaVersionsCmd `cmd:"" help:"Show the schema versions in use, and their failures."`
}

type schemaDirFlags struct {
	RemoteReferences []string `placeholder:"URL" help:"Allow JSON Schema references under these base URLs to be fetched."`
	IgnoreFormats    bool     `help:"Ignore the format keyword of JSON Schema, as schemas.ignore_formats does."`
}

func (f schemaDirFlags) open(path string) (eventschema.Dir, error) {
	_, err := os.ReadDir(path)
	return eventschema.Dir{FS: os.DirFS(path), RemoteReferences: f.RemoteReferences, IgnoreFormats: f.IgnoreFormats},
		outrider.WithHint(err, "name a directory that contains TYPE/VERSION.json, .avsc or .proto")
}

type schemaCheckCmd struct {
	Dir            string `arg:"" help:"Directory with files named TYPE/VERSION.json, .avsc or .proto."`
	Compatibility  string `enum:"backward,forward,full" default:"backward" placeholder:"MODE" help:"backward (the default): a new version reads old events. forward: the reverse. full: both."`
	Transitive     bool   `help:"Compare each version with all earlier ones, not only the previous one."`
	AllowUndecided bool   `help:"Exit with 0 if the only findings are changes that cannot be analyzed."`
	schemaDirFlags
}

func (*schemaCheckCmd) Help() string {
	return "A new optional property in a JSON Schema counts as compatible. This assumes that stored events do not already use its name, " +
		"which outrider schema test checks.\n\n" +
		"Exit codes: 0 compatible, 1 incompatible or invalid, 2 usage, 3 undecided."
}

type schemaCheckResult struct {
	Verdict  string                `json:"verdict"`
	Schemas  int                   `json:"schemas"`
	Findings []eventschema.Finding `json:"findings"`
}

func (c *schemaCheckCmd) Run(a *command.Invocation) (*output.Result, error) {
	dir, err := c.open(c.Dir)
	if err != nil {
		return nil, err
	}
	schemas, err := dir.LoadAll(a.Ctx)
	if err != nil {
		return nil, outrider.WithHint(err, "correct the file; see docs/guides/schemas.md")
	}
	if len(schemas) == 0 {
		return nil, outrider.WithHint(fmt.Errorf("%s contains no schemas", c.Dir), "expected files such as OrderPlaced/1.json below this directory")
	}
	r := schemaCheckResult{Schemas: len(schemas), Findings: eventschema.CompareAll(schemas, eventschema.Compatibility(c.Compatibility), c.Transitive)}
	r.Verdict, err = c.verdict(r.Findings)
	return a.Result(r, r.write, ""), err
}

func (c *schemaCheckCmd) verdict(findings []eventschema.Finding) (string, error) {
	switch {
	case len(findings) == 0:
		return "compatible", nil
	case slices.ContainsFunc(findings, func(f eventschema.Finding) bool { return !f.Undecided }):
		return "incompatible", outrider.WithHint(fmt.Errorf("a version breaks %s compatibility", c.Compatibility), "revise the change, or publish it as a new event type")
	case c.AllowUndecided:
		return "undecided", nil
	}
	return "undecided", &command.ExitError{Err: outrider.WithHint(errors.New("cannot decide whether the versions are compatible"),
		"review the change, and then pass --allow-undecided"), Code: command.ExitPartial}
}

func (r schemaCheckResult) write(w io.Writer) {
	for _, f := range r.Findings {
		verdict := "breaks"
		if f.Undecided {
			verdict = "cannot decide"
		}
		fmt.Fprintf(w, "%s: %s %s compatibility (writer %s, reader %s)\n  %s: %s\n",
			output.Line(f.Type, 255), verdict, f.Direction, f.Writer, f.Reader, output.Line(cmp.Or(f.Path, "payload"), 300), output.Line(f.Problem, 500))
		if f.Example != "" {
			fmt.Fprintf(w, "  example: %s\n", output.Line(f.Example, 1000))
		}
	}
	fmt.Fprintf(w, "%s checked: %s\n", output.Plural(r.Schemas, "schema", "schemas"), r.Verdict)
}

type schemaVersionsCmd struct {
	selection.Flags
	Where string `placeholder:"FILTER" help:"Only events that match this filter, such as 'type:Order* since:2h'."`
}

func (c *schemaVersionsCmd) Run(t *selection.Table) (*output.Result, error) {
	return command.WithExitCode(selection.WithService(t, selection.CanInspect, func(s selection.Service) (*output.Result, error) {
		list, err := s.SchemaVersions(t.Ctx, ops.SchemaVersionsRequest{Where: c.Where})
		if err != nil {
			return nil, err
		}
		return t.Result(list, func(w io.Writer) { writeSchemaVersions(w, list) }, ""), nil
	}))
}

func writeSchemaVersions(w io.Writer, list ops.SchemaVersionList) {
	rows := [][]string{{"TYPE", "VERSION", "RECENT", "FAILED", "INVALID", "WAITING", "LAST SEEN", "SCHEMA ERROR"}}
	for _, v := range list.Versions {
		rows = append(rows, []string{output.Line(v.Type, 60), output.Line(cmp.Or(v.Version, "none"), 20), fmt.Sprint(v.Events),
			fmt.Sprint(v.Failed), fmt.Sprint(v.Invalid), fmt.Sprint(v.Waiting), output.When(v.LastSeen), output.Line(v.Error, 120)})
	}
	output.Table(w, rows...)
	fmt.Fprintf(w, "RECENT covers the newest %s\n", output.Plural(int(list.Sampled), "event", "events"))
	if list.Partial {
		fmt.Fprintln(w, "search limit reached; counts are lower bounds")
	}
}
