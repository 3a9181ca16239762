package verify

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/observed"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
)

// timeline builds histories. Its times are seconds since the start.
type timeline struct{ rows []*history }

func second(n float64) time.Time {
	return time.Unix(1e9, 0).Add(time.Duration(n * float64(time.Second)))
}

// row adds a row from observations such as "0 status=NEW" and "1.5 status=SENT tries=1". A column
// keeps its value until another is given.
func (l *timeline) row(from origin, steps ...string) {
	states := map[string]observed.State{"NEW": observed.Due, "SENT": observed.Delivered, "FAILED": observed.Failed}
	values := map[string]string{"kind": "order", "tries": "0"}
	var h *history
	for _, step := range steps {
		var at float64
		_, _ = fmt.Sscan(step, &at) // each step begins with a number
		values = maps.Clone(values)
		for _, assignment := range strings.Fields(step)[1:] {
			column, value, _ := strings.Cut(assignment, "=")
			values[column] = value
		}
		o := &observed.Row{State: observed.Unrecognized, At: second(at), Values: values}
		if state, ok := states[values["status"]]; ok {
			o.State = state
		}
		if o.Record.Row = fmt.Sprint(len(l.rows)); h == nil {
			h = newHistory(o, from, second(at))
		} else {
			h.update(o, second(at))
		}
	}
	l.rows = append(l.rows, h)
}

// traffic adds a row in each of 40 seconds, which the publisher finishes at a time.
func (l *timeline) traffic(finish func(inserted float64) float64) {
	for n := range 40 {
		l.row(created, fmt.Sprint(n+1, " status=NEW"), fmt.Sprint(finish(float64(n+1)), " status=SENT"))
	}
}

func (l *timeline) judge(end float64) string {
	table := rowstore.Table{Delivered: "mark", Attempts: "tries", Status: &rowstore.Status{Column: "status", Pending: "NEW", Published: "SENT"}}
	e := evidence{table: table, patience: 30 * time.Second, shown: display{table: table, dialect: sqldb.For(outrider.Postgres)},
		columns: []rowstore.Column{{Name: "status"}, {Name: "kind"}, {Name: "tries"}}}
	var r Report
	e.at(second(end), l.rows).judgeRows(&r)
	var found []string
	for _, f := range r.Differences {
		found = append(found, strings.TrimSpace(f.Name+" "+f.Value))
	}
	for _, f := range r.Undecided {
		found = append(found, strings.TrimSpace(f.Name+"? "+f.Value))
	}
	return strings.Join(found, ", ")
}

func TestTimingIsNoDifference(t *testing.T) {
	t.Parallel()
	promptly := func(at float64) float64 { return at + 0.1 }
	for _, c := range []struct {
		name   string
		finish func(float64) float64
		others [][]string
		want   string
	}{
		{"passed over", promptly, [][]string{{"0 status=NEW kind=audit"}}, `passed-over "kind = 'order'"`},
		{"passed over for no visible reason", promptly, [][]string{{"0 status=NEW"}}, "passed-over?"},
		{"inserted at the end", promptly, [][]string{{"44 status=NEW kind=audit"}}, ""},
		{"retried", promptly, [][]string{{"0 status=NEW kind=audit", "20 tries=1"}}, ""},
		{"long retry delay", promptly, [][]string{{"0 status=NEW tries=3"}}, ""},
		{"retry between two reads", promptly, [][]string{{"0 status=NEW", "1 status=SENT tries=1"}}, ""},
		{"unordered backlog", func(at float64) float64 { return 45 - at/10 }, [][]string{{"0 status=NEW kind=audit"}}, `passed-over? "kind = 'order'"`},
		{"slow poller", func(at float64) float64 { return float64(int(at/20)*20) + 20.5 }, nil, ""},
		{"shrinking backlog", func(at float64) float64 { return 21 + at*0.55 }, nil, ""},
		{"minimum age", func(at float64) float64 { return at + 5.1 }, nil, "delayed? 5s"},
		{"claim status", promptly, [][]string{{"0 status=NEW", "1 status=BUSY", "2 status=SENT"}, {"0 status=BUSY", "1 status=SENT"}}, ""},
		{"draft", promptly, [][]string{{"0 status=DRAFT", "1 status=SENT"}}, "not-selected? [NEW, DRAFT]"},
		{"second pending status", promptly, slices.Repeat([][]string{{"0 status=READY", "1 status=SENT"}}, 3), "not-selected [NEW, READY]"},
		{"failed rows are retried", promptly, slices.Repeat([][]string{{"0 status=NEW", "1 status=FAILED", "9 status=SENT"}}, 3), "not-selected"},
		{"failed rows are requeued", promptly, [][]string{{"0 status=FAILED", "1 status=NEW", "2 status=SENT"}, {"0 status=FAILED", "2 status=SENT"}}, ""},
		{"cancelled", promptly, [][]string{{"0 status=NEW", "1 status=CANCELLED"}}, ""},
	} {
		var l timeline
		for _, steps := range c.others {
			l.row(created, steps...)
		}
		l.traffic(c.finish)
		if got := l.judge(45); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestNewestRows(t *testing.T) {
	t.Parallel()
	// All old rows have the same rank, so the database can return any of them.
	table := make([]string, 2*longList)
	for i := range table {
		table[i] = fmt.Sprint("old", i)
	}
	n := newestRows{ranked: true, list: func(_ context.Context, limit int) (ids []string, ranks []int64, _ error) {
		for _, id := range table[:limit] {
			ids, ranks = append(ids, id), append(ranks, int64(sqldb.Bit(!strings.HasPrefix(id, "old"))))
		}
		return ids, ranks, nil
	}}
	if _, err := n.start(t.Context()); err != nil {
		t.Fatal(err)
	}
	table[0], table[longList] = table[longList], table[0]
	for _, c := range []struct {
		id       string
		position int
	}{{"new", 0}, {"late", 1}} {
		table = slices.Insert(table, c.position, c.id)
		if added, err := n.poll(t.Context(), c.position > 0); err != nil || !slices.Equal(added, []string{c.id}) {
			t.Errorf("got %v, %v; want %s", added, err, c.id)
		}
	}
}

func TestDisplayMasks(t *testing.T) {
	t.Parallel()
	d := display{table: rowstore.Table{Payload: rowstore.SQL("content ->> 'v'"), HeaderColumns: []string{"auth=token"}}, mask: ops.Mask{Fields: []string{"email"}, Headers: []string{"auth"}}}
	o := &observed.Row{Values: map[string]string{"content": "secret", "token": "secret", "email": "secret", "meta": `{"email":"secret"}`, "kind": "shown"}}
	for column, value := range o.Values {
		if got := d.value(o, column); strings.Contains(got, "secret") || value == "shown" && got != value {
			t.Errorf("%s is shown as %s", column, got)
		}
	}
}
