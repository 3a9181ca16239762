package inspect

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/ops"
)

// Failures is the command failures.
type Failures struct {
	selection.Flags
	Where string   `placeholder:"FILTER" help:"Only events that match this filter, such as 'type:Order* since:2h'."`
	By    []string `default:"cause" placeholder:"FIELD" help:"Group by one or more of: cause (the default), class, type, aggregate, aggregate_type, destination."`
	Limit int      `default:"20" help:"Groups to print, 1 to 1000."`
}

func (c *Failures) Scope() selection.Scope {
	return selection.Scope{Reads: true, Destination: selection.FilterScope(c.Where).Destination}
}

func (*Failures) Help() string {
	return "The current errors of waiting and in-flight events come first, unless --where tests more than the destination and class. " +
		"A cause is an error class and a message in which numbers and IDs, but not status or error codes, are replaced by #. " +
		"Each group has a filter that selects it in list, redrive and discard."
}

func (c *Failures) Run(t *selection.Table) (*output.Result, error) {
	if err := checkPageLimit(c.Limit); err != nil {
		return nil, err
	}
	where, err := parseWhere(c.Where)
	if err != nil {
		return nil, err
	}
	read := func(q selection.Service, ctx context.Context, request ops.FailuresRequest) (v failuresView, err error) {
		if v.FailureReport, err = q.Failures(ctx, request); err != nil {
			return v, err
		}
		o, err := q.Overview(ctx)
		v.causesView = causesMatching(o, where)
		// These reasons can cause the errors, keep a redrive from finishing, or delay rows without an error.
		v.Reasons = slices.DeleteFunc(diagnose(t, o), func(f ops.Finding) bool {
			return ops.CompareReasons(f, ops.Finding{Code: "failed-events"}) >= 0 ||
				slices.Contains([]string{"destination-renamed", "delivery-failing", "breaker-open", "cause-unknown", "rows-isolated"}, f.Code)
		})
		return v, err
	}
	r, err := selection.Query(t, read, ops.FailuresRequest{Where: c.Where, By: strings.Join(c.By, ","), Limit: c.Limit})
	if err != nil {
		return nil, err
	}
	next := cmp.Or(r.next(t), c.next(t, r.FailureReport))
	return t.Result(r, func(w io.Writer) {
		writeReasons(w, r.Reasons, next)
		r.writeDetails(w, t.Args())
		c.write(t, w, r.FailureReport)
	}, next), nil
}

type failuresView struct {
	ops.FailureReport
	causesView
	Reasons []ops.Finding `json:"reasons,omitempty"`
}

func (c *Failures) write(t *selection.Table, w io.Writer, r ops.FailureReport) {
	if len(r.Groups) == 0 {
		fmt.Fprintf(w, "no FAILED %ss found\n", t.Noun())
	} else {
		writeFailureGroups(w, r)
		fmt.Fprintln(w)
	}
	for i, g := range r.Groups {
		rows := [][]string{{strconv.Itoa(i + 1), "example", errorLine("row "+g.Row+": "+cause.Display(g.Message), 500)}}
		if t.Noun() == "task" && len(g.Types) > 0 {
			rows = append(rows, []string{"", "type", output.Line(g.TypesText(), 200)})
		}
		rows = append(rows, []string{"", "advice", g.Advice.Text}, []string{"", "select", "--where " + output.Quote(g.Where)})
		output.Table(w, append(rows, c.contentRemedies(t, g, r)...)...)
	}
	if r.Omitted > 0 {
		fmt.Fprintf(w, "%s FAILED in total; %s omitted by --limit\n", output.Count(r.Total), output.Plural(r.Omitted, "group", "groups"))
	}
	if r.Total.Estimate {
		fmt.Fprintln(w, "search limit reached; counts are lower bounds. Narrow the search with an id or created range.")
	}
}

// contentRemedies returns the operator's choices for a group whose content may be at fault.
func (c *Failures) contentRemedies(t *selection.Table, g ops.FailureGroup, r ops.FailureReport) (rows [][]string) {
	if !g.Advice.NeedsReview() && g.Advice.Category != "unknown" { // a task handler's errors are unknown
		return nil
	}
	filter := shortFilter(g, r)
	where := output.Option("where", filter)
	rows = append(rows, []string{"", "show", t.RowCommand("show", g.Row)})
	discard := []string{"", "discard", "outrider discard" + where + " --dry-run" + t.Args()}
	if errtext.IsRechecked(g.Class) || g.OnlySuperseded() {
		return append(rows, discard)
	}
	if g.Advice.OneAtATime() {
		return append(rows, []string{"", "list", "outrider list" + where + t.Args()}, []string{"", "retry one", t.RowCommand("retry", g.Row)}, discard)
	}
	if g.Count.N == 1 && g.Advice.Category != "transient" {
		rows = append(rows, []string{"", "correct", "outrider redrive" + where + " --payload-file FILE --dry-run" + t.Args()})
	} else if g.Count.N > 1 && !slices.Contains(r.By, "type") {
		rows = append(rows, []string{"", "by type", "outrider failures --by type,cause" + where + t.Args()})
	}
	return append(rows, []string{"", "redrive", t.RedriveCommand(filter)}, discard)
}

// shortFilter omits the cause from the filter of a group, if the report shows that its class is sufficient.
func shortFilter(g ops.FailureGroup, r ops.FailureReport) string {
	shared := slices.ContainsFunc(r.Groups, func(other ops.FailureGroup) bool { return other.Class == g.Class && other.Where != g.Where })
	if shared || g.Class == "" || r.Omitted > 0 || r.Total.Estimate {
		return g.Where
	}
	return strings.Replace(g.Where, " "+ops.FilterTerm("cause", g.Cause), "", 1)
}

// errorLine is output.Line, but keeps the end of an error if that distinguishes it.
func errorLine(text string, limit int) string {
	if cause.IsTraceback([]byte(text)) || strings.Contains(text, cause.Omission) {
		text = cause.OmitMiddle(strings.Join(strings.Fields(text), " "), limit)
	}
	return output.Line(text, limit)
}

func writeFailureGroups(w io.Writer, r ops.FailureReport) {
	rows := [][]string{{"#", "FAILED", "FIRST SEEN", "LAST SEEN", "TREND", "CATEGORY", strings.ToUpper(strings.Join(r.By, ": "))}}
	for i, g := range r.Groups {
		rows = append(rows, []string{
			strconv.Itoa(i + 1), output.Count(g.Count), output.When(g.FirstSeen), output.When(g.LastSeen), g.Trend, g.Advice.Category, errorLine(cause.Display(g.Label), 100),
		})
	}
	output.Table(w, rows...)
}

func (c *Failures) next(t *selection.Table, r ops.FailureReport) string {
	if len(r.Groups) == 0 {
		return "outrider status" + t.Args()
	}
	largest := r.Groups[0]
	switch {
	case largest.Advice.Category == "mixed":
		return "outrider failures" + output.Option("where", largest.Where) + t.Args()
	case errtext.IsRechecked(largest.Class):
		return "outrider status" + t.Args()
	case largest.Advice.NeedsReview(), largest.OnlySuperseded():
		return t.RowCommand("show", largest.Row)
	}
	return t.RedriveCommand(shortFilter(largest, r))
}
