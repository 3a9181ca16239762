package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/internal/cause"
	"github.com/outrider-dev/outrider/ops"
)

type failuresCmd struct {
	selection
	Where string   `placeholder:"FILTER" help:"Only events that match this filter, such as 'type:Order* since:2h'."`
	By    []string `default:"cause" placeholder:"FIELD" help:"Group by one or more of: cause (the default), class, type, aggregate, aggregate_type, destination."`
	Limit int      `default:"20" help:"Groups to print, 1 to 1000."`
}

func (c *failuresCmd) Scope() scope {
	return scope{reads: true, destination: filterScope(c.Where).destination}
}

func (*failuresCmd) Help() string {
	return "The current errors of waiting and in-flight events come first, unless --where tests more than the destination and class. " +
		"A cause is an error class and a message in which numbers and IDs are replaced by #. " +
		"Each group has a filter that selects it in list, redrive and discard."
}

func (c *failuresCmd) Run(t *selectedTable) (*result, error) {
	if err := checkPageLimit(c.Limit); err != nil {
		return nil, err
	}
	where, err := parseWhere(c.Where)
	if err != nil {
		return nil, err
	}
	read := func(q service, ctx context.Context, request ops.FailuresRequest) (v failuresView, err error) {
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
	r, err := runQuery(t, read, ops.FailuresRequest{Where: c.Where, By: strings.Join(c.By, ","), Limit: c.Limit})
	if err != nil {
		return nil, err
	}
	return t.result(r, func(w io.Writer) {
		writeReasons(w, r.Reasons)
		r.writeDetails(w, t.args())
		c.write(t, w, r.FailureReport)
	}, cmp.Or(r.next(t.args()), c.next(t, r.FailureReport))), nil
}

type failuresView struct {
	ops.FailureReport
	causesView
	Reasons []ops.Finding `json:"reasons,omitempty"`
}

func (c *failuresCmd) write(t *selectedTable, w io.Writer, r ops.FailureReport) {
	if len(r.Groups) == 0 {
		fmt.Fprintf(w, "no FAILED %ss found\n", t.noun())
	} else {
		writeFailureGroups(w, r)
		fmt.Fprintln(w)
	}
	for i, g := range r.Groups {
		table(w, append([][]string{
			{strconv.Itoa(i + 1), "example", line("row "+g.Row+": "+cause.Display(g.Message), 300)},
			{"", "advice", g.Advice.Text},
			{"", "select", "--where " + quote(g.Where)},
		}, c.contentRemedies(t, g, r.By)...)...)
	}
	if r.Omitted > 0 {
		fmt.Fprintf(w, "%s FAILED in total; %s omitted by --limit\n", count(r.Total), plural(r.Omitted, "group", "groups"))
	}
	if r.Total.Estimate {
		fmt.Fprintln(w, "search limit reached; counts are lower bounds. Narrow the search with an id or created range.")
	}
}

// contentRemedies returns the operator's choices for a group whose content may be at fault.
func (c *failuresCmd) contentRemedies(t *selectedTable, g ops.FailureGroup, by []string) (rows [][]string) {
	if !g.Advice.NeedsReview() && g.Advice.Category != "unknown" { // a task handler's errors are unknown
		return nil
	}
	where := option("where", g.Where)
	rows = append(rows, []string{"", "show", t.rowCommand("show", g.Row)})
	if g.Count.N == 1 && g.Advice.Category != "transient" {
		rows = append(rows, []string{"", "correct", "outrider redrive" + where + " --payload-file FILE --dry-run" + t.args()})
	} else if g.Count.N > 1 && !slices.Contains(by, "type") {
		rows = append(rows, []string{"", "by type", "outrider failures --by type,cause" + where + t.args()})
	}
	return append(rows,
		[]string{"", "redrive", t.redriveCommand(g.Where)},
		[]string{"", "discard", "outrider discard" + where + " --dry-run" + t.args()})
}

func writeFailureGroups(w io.Writer, r ops.FailureReport) {
	rows := [][]string{{"#", "FAILED", "FIRST SEEN", "LAST SEEN", "TREND", "CATEGORY", strings.ToUpper(strings.Join(r.By, ": "))}}
	for i, g := range r.Groups {
		rows = append(rows, []string{
			strconv.Itoa(i + 1), count(g.Count), stamp(g.FirstSeen), stamp(g.LastSeen), g.Trend, g.Advice.Category, line(cause.Display(g.Label), 100),
		})
	}
	table(w, rows...)
}

func (c *failuresCmd) next(t *selectedTable, r ops.FailureReport) string {
	if len(r.Groups) == 0 {
		return "outrider status" + t.args()
	}
	largest := r.Groups[0]
	switch {
	case largest.Advice.Category == "mixed":
		return "outrider failures" + option("where", largest.Where) + t.args()
	case largest.Advice.NeedsReview():
		return t.rowCommand("show", largest.Row)
	}
	return t.redriveCommand(largest.Where)
}
