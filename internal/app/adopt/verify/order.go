package verify

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/outrider-dev/outrider/internal/text/yamltext"
)

// succession is two rows of one key whose messages arrived one after the other.
type succession struct{ first, second *history }

// reversed reports whether a relay would send the rows in the opposite order.
func (s succession) reversed() bool { return s.first.content.SortKey > s.second.content.SortKey }

// contradicts reports whether ordering by a column would not yield this succession. The mapping
// decides between equal values.
func (s succession) contradicts(column string) bool {
	a, okA := rankOf(s.first, column)
	b, okB := rankOf(s.second, column)
	return !okA || !okB || a > b || a == b && s.reversed()
}

// rankOf returns the value of a time or integer column.
func rankOf(h *history, column string) (int64, bool) {
	if at, ok := h.last.Times[column]; ok {
		return at.UnixMicro(), true
	}
	n, err := strconv.ParseInt(h.last.Values[column], 10, 64)
	return n, err == nil
}

// judgeOrder compares the order of each key's messages with the mapping's. Retries, late commits
// and concurrent publishers also reorder messages, so the mapping is wrong only if a column that
// does not change explains the publisher's order much better.
func (e *evidence) judgeOrder(r *Report) {
	if e.table.Unordered || e.table.Workers || e.captured {
		return
	}
	var all, reversed []succession
	for _, rows := range e.sequences {
		rows = filter(rows, func(h *history) bool { return !h.retried })
		for i := 1; i < len(rows); i++ {
			s := succession{rows[i-1], rows[i]}
			if all = append(all, s); s.reversed() {
				reversed = append(reversed, s)
			}
		}
	}
	if r.Counts.Ordered = len(all); len(reversed) == 0 {
		return
	}
	best, fewest := "", len(reversed)/4+1
	for _, c := range e.columns {
		n := len(slices.DeleteFunc(slices.Clone(all), func(s succession) bool { return !s.contradicts(c.Name) }))
		if n < fewest && e.isFixed(c.Name) {
			best, fewest = c.Name, n
		}
	}
	example := fmt.Sprintf("the publisher sent it before row %s; %d of %d consecutive messages are reversed", reversed[0].second.id, len(reversed), len(all))
	if best == "" || len(reversed) < enough {
		r.note("The publisher sent some rows before earlier ones of their key, such as row "+reversed[0].first.id+"; the relay would follow table.order", len(reversed))
		return
	}
	r.add(true, nil, Finding{Name: "order", What: "the order of a key's messages differs", Rows: len(reversed), Row: reversed[0].first.id, Example: example,
		Key: "table.order", Value: "[" + yamltext.Value(best) + "]"})
}

// isFixed reports whether a column is known to keep its value while the publisher finishes a row.
func (e *evidence) isFixed(column string) bool {
	return !e.volatile[column] && (column == e.table.CreatedAt || len(e.watched()) > 0)
}
