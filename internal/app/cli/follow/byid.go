package follow

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/ops"
)

const (
	maxGaps     = 1000
	idsPerQuery = 250 // keeps the URL of a request short
)

// byID follows increasing row IDs. It polls the IDs that it skipped, because they
// can belong to open transactions.
type byID struct {
	Config
	highest int64
	gaps    []gap // ascending, and therefore oldest first
}

// gap is an inclusive range of missing row IDs.
type gap struct {
	from, to int64
	noticed  time.Time
}

func (g gap) String() string { return fmt.Sprintf("%d..%d", g.from, g.to) }

// start begins after the given rows, and emits the last matches up to them.
func (b *byID) start(ctx context.Context, rows []int64, hasOlder bool) error {
	if hasOlder {
		b.highest = rows[0]
		b.Notify(fmt.Sprintf("watching for late commits from row %d on", rows[0]))
	}
	b.record(rows)
	if b.Last == 0 {
		return nil
	}
	page, err := b.Source.Events(ctx, ops.EventsRequest{Where: fmt.Sprintf("%s row:..%d", b.Where, b.highest), Descending: true, Limit: b.Last})
	if err != nil {
		return err
	}
	if rows, err = rowNumbers(page.Events); err != nil {
		return err
	}
	b.record(rows)
	slices.SortStableFunc(page.Events, func(x, y ops.Event) int { return filter.CompareRows(x.Row, y.Row) })
	return b.emitAll(page.Events)
}

func (b *byID) poll(ctx context.Context) error {
	start := time.Now()
	for _, where := range b.searches() {
		if err := b.pages(ctx, where, func(events []ops.Event) error { return b.accept(ctx, events) }); err != nil {
			return err
		}
	}
	b.expire(start)
	return nil
}

// searches returns filters that cover the gaps and all higher IDs.
func (b *byID) searches() []string {
	var searches, ids []string
	for _, g := range b.gaps {
		if g.to-g.from >= idsPerQuery {
			searches = append(searches, "row:"+g.String())
			continue
		}
		for id := g.from; id <= g.to; id++ {
			ids = append(ids, strconv.FormatInt(id, 10))
		}
	}
	for chunk := range slices.Chunk(ids, idsPerQuery) {
		searches = append(searches, "row:"+strings.Join(chunk, ","))
	}
	return append(searches, fmt.Sprintf("row:%d..", b.highest+1))
}

// accept emits the matches among new events. Rows are found without the filter,
// since a row that does not match would otherwise be taken for a gap.
func (b *byID) accept(ctx context.Context, events []ops.Event) error {
	rows, err := rowNumbers(events)
	if err == nil && !b.Where.Empty() {
		events, err = b.matching(ctx, rows)
	}
	if err != nil {
		return err
	}
	b.record(rows)
	return b.emitAll(events)
}

func (b *byID) matching(ctx context.Context, rows []int64) (matches []ops.Event, err error) {
	for chunk := range slices.Chunk(rows, idsPerQuery) {
		ids := make([]string, len(chunk))
		for i, row := range chunk {
			ids[i] = strconv.FormatInt(row, 10)
		}
		err = b.pages(ctx, fmt.Sprintf("row:%s %s", strings.Join(ids, ","), b.Where), func(events []ops.Event) error {
			matches = append(matches, events...)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return matches, nil
}

// record marks rows as seen.
func (b *byID) record(rows []int64) {
	for _, row := range rows {
		if row > b.highest+1 {
			b.gaps = append(b.gaps, gap{b.highest + 1, row - 1, time.Now()})
		}
		b.highest = max(b.highest, row)
		i := sort.Search(len(b.gaps), func(i int) bool { return b.gaps[i].to >= row })
		if i == len(b.gaps) || b.gaps[i].from > row {
			continue
		}
		g := b.gaps[i]
		rest := slices.DeleteFunc([]gap{{g.from, row - 1, g.noticed}, {row + 1, g.to, g.noticed}}, func(g gap) bool { return g.from > g.to })
		b.gaps = slices.Replace(b.gaps, i, i+1, rest...)
	}
}

// expire abandons the oldest gaps, and reports them.
func (b *byID) expire(polled time.Time) {
	n := max(0, len(b.gaps)-maxGaps)
	for n < len(b.gaps) && polled.Sub(b.gaps[n].noticed) >= b.Window {
		n++
	}
	if n > 0 {
		b.Notify(fmt.Sprintf("no longer waiting for the missing rows in %d..%d; they were rolled back, deleted or never used, or are still uncommitted",
			b.gaps[0].from, b.gaps[n-1].to))
		b.gaps = b.gaps[n:]
	}
}
