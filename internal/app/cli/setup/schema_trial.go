package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
	eventschema "github.com/outrider-dev/outrider/schema"
)

const maxViolationGroups = 100

type schemaTestCmd struct {
	Schema string `arg:"" help:"The proposed schema: a .json, .avsc or .proto file."`
	selection.Flags
	Type  string `placeholder:"TYPE" help:"Event type to test. Default: the name of the file's directory."`
	Where string `placeholder:"FILTER" help:"Only events that match this filter, such as 'header.schema_version:2'."`
	Limit int    `default:"1000" help:"Number of recent events to validate."`
	schemaDirFlags
}

func (*schemaTestCmd) Help() string {
	return "Changes nothing. Exits with 1 if an event is invalid, or if no event was found."
}

func (c *schemaTestCmd) Run(t *selection.Table) (*output.Result, error) {
	if t.Remote() {
		return nil, command.Usagef("schema test reads unmasked payloads, so it requires --db or --config instead of --server")
	}
	src, err := t.OneSource()
	if err != nil {
		return nil, command.ExitFor(err)
	}
	c.IgnoreFormats = c.IgnoreFormats || src.Schemas != nil && src.Schemas.IgnoreFormats
	proposed, err := c.load(t)
	if err != nil {
		return nil, outrider.WithHint(err, "check the path and content of the schema file")
	}
	trial := schemaTrial{Type: proposed.Ref.Type, Violations: []violationGroup{}}
	trial.Partial, err = selection.WithSourceService(t, src, selection.CanInspect, func(s *ops.Service) (bool, error) {
		partial, err := s.VisitRecent(t.Ctx, c.Where+" "+ops.FilterTerm("type", trial.Type), c.Limit, func(r *outrider.Record) {
			trial.add(r.Row, proposed.Validate(r.Payload, r.ContentType))
		})
		if err != nil || trial.Events > 0 {
			return partial, err
		}
		status, err := s.Status(t.Ctx, ops.StatusRequest{})
		if err == nil && len(status.Destinations) == 0 && !s.Config().Tasks {
			return partial, outrider.WithHint(errors.New("stored events cannot be searched, because no destinations are registered yet"), "start a relay first")
		}
		return partial, err
	})
	if err != nil {
		return nil, command.ExitFor(err)
	}
	slices.SortStableFunc(trial.Violations, func(a, b violationGroup) int { return cmp.Compare(b.Events, a.Events) })
	switch {
	case trial.Events == 0:
		err = outrider.WithHint(fmt.Errorf("found no stored event of type %q", trial.Type), "name the event type with --type, or change --where")
	case trial.Invalid > 0:
		err = outrider.WithHint(errors.New("the schema rejects stored events"), t.RowCommand("show", trial.Violations[0].Row))
	}
	return t.Result(trial, trial.write, ""), err
}

// load resolves references as if the file were at DIR/TYPE/VERSION.
func (c *schemaTestCmd) load(t *selection.Table) (*eventschema.Schema, error) {
	path, err := filepath.Abs(c.Schema)
	if err != nil {
		return nil, err
	}
	root, parent := filepath.Split(filepath.Dir(path))
	dir, err := c.open(root)
	if err != nil {
		return nil, err
	}
	decoded, _ := url.PathUnescape(parent) // empty if the name has a literal %
	return dir.LoadFile(t.Ctx, filepath.ToSlash(strings.TrimPrefix(path, root)), eventschema.Ref{Type: cmp.Or(c.Type, decoded, parent)})
}

type schemaTrial struct {
	Type       string           `json:"type"`
	Events     int              `json:"events"`
	Invalid    int              `json:"invalid"`
	Violations []violationGroup `json:"violations"`
	Partial    bool             `json:"partial"`
}

type violationGroup struct {
	Path    string `json:"path"`
	Problem string `json:"problem"`
	Events  int    `json:"events"`
	Row     string `json:"row"` // the newest example
}

func (t *schemaTrial) add(row string, result error) {
	t.Events++
	e, invalid := errors.AsType[*eventschema.InvalidError](result)
	if !invalid {
		return
	}
	t.Invalid++
	if i := slices.IndexFunc(t.Violations, func(g violationGroup) bool { return g.Path == e.Path && g.Problem == e.Problem }); i >= 0 {
		t.Violations[i].Events++
	} else if len(t.Violations) < maxViolationGroups {
		t.Violations = append(t.Violations, violationGroup{e.Path, e.Problem, 1, row})
	}
}

func (t *schemaTrial) write(w io.Writer) {
	if t.Invalid > 0 {
		rows := [][]string{{"EVENTS", "EXAMPLE ROW", "FIELD", "PROBLEM"}}
		for _, g := range t.Violations {
			rows = append(rows, []string{fmt.Sprint(g.Events), output.Line(g.Row, 40), output.Line(cmp.Or(g.Path, "payload"), 100), output.Line(g.Problem, 200)})
		}
		output.Table(w, rows...)
	}
	fmt.Fprintf(w, "%s tested, %d invalid\n", output.Plural(t.Events, "event", "events"), t.Invalid)
	if t.Partial {
		fmt.Fprintln(w, "search limit reached; select older events with an id or created range")
	}
}
