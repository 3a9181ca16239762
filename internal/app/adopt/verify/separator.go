package verify

import (
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/storekit/observed"
	"github.com/outrider-dev/outrider/internal/text/yamltext"
	"github.com/outrider-dev/outrider/rowstore"
)

// maxCategories is the largest number of values of a column that a suggested condition lists.
const maxCategories = 8

// separator is a setting that all finished rows satisfy, and that may exclude the rows which the
// publisher passes over.
type separator struct {
	column     string
	key, value string
	excludes   func(*observed.Row) bool
}

// bestSeparator returns the first of the separators that exclude the most rows, and those rows.
func bestSeparator(separators []separator, rows []*history) (best separator, excluded []*history) {
	for _, s := range separators {
		if found := filter(rows, func(h *history) bool { return s.excludes(h.last) }); len(found) > len(excluded) {
			best, excluded = s, found
		}
	}
	return best, excluded
}

// separators returns the settings that some finished rows satisfied, the most specific kinds first.
// It omits the columns that record attempts, because a setting on them would end all retries.
func (e *evidence) separators(finished []*history) []separator {
	var times, others []separator
	t := e.table
	for _, c := range e.columns {
		if slices.Contains([]string{t.ID, t.CreatedAt, t.Key, t.AggregateID, t.Payload}, c.Name) || c.Touched || e.recordsAttempts(c.Name) || e.shown.hides(c.Name) {
			continue
		}
		var samples []*observed.Row
		for _, h := range finished {
			if h.pending != nil {
				samples = append(samples, h.pending)
			} else if !e.volatile[c.Name] {
				samples = append(samples, h.last)
			}
		}
		switch {
		case len(samples) < enough:
		case c.Is("time"):
			times = append(times, timeSeparators(c.Name, samples)...)
			fallthrough
		default:
			others = append(others, e.valueSeparators(c, samples)...)
		}
	}
	return slices.Concat(times, others)
}

// timeSeparators treats a column as a deadline, or as the earliest time of delivery.
func timeSeparators(column string, samples []*observed.Row) []separator {
	past := func(o *observed.Row) bool { at, ok := o.Times[column]; return ok && at.Before(o.At) }
	future := func(o *observed.Row) bool { return o.Times[column].After(o.At) }
	switch {
	case !slices.ContainsFunc(samples, future):
		return []separator{{column: column, key: "table.available_at", value: column, excludes: future}}
	case !slices.ContainsFunc(samples, past):
		return []separator{{column: column, key: "table.expires_at", value: column, excludes: past}}
	}
	return nil
}

// valueSeparators returns the conditions on a column's value that all samples satisfy.
func (e *evidence) valueSeparators(c rowstore.Column, samples []*observed.Row) (found []separator) {
	values, nulls := map[string]bool{}, 0
	for _, o := range samples {
		if value, ok := o.Values[c.Name]; ok {
			values[value] = true
		} else {
			nulls++
		}
	}
	add := func(condition string, excludes func(value string, null bool) bool) {
		found = append(found, separator{column: c.Name, key: "table.where", value: yamltext.Quote(e.shown.identifier(c.Name) + condition),
			excludes: func(o *observed.Row) bool { value, ok := o.Values[c.Name]; return excludes(value, !ok) }})
	}
	if nulls == len(samples) {
		add(" is null", func(_ string, null bool) bool { return !null })
	}
	if nulls > 0 {
		return found
	}
	add(" is not null", func(_ string, null bool) bool { return null })
	list := slices.Sorted(maps.Keys(values))
	unfit := func(value string) bool { return len(value) > excerptLength || e.shown.conceals(c.Name, value) }
	if c.Is("time") || len(list) > min(maxCategories, len(samples)/enough) || slices.ContainsFunc(list, unfit) {
		return found
	}
	for i, value := range list {
		list[i] = sqlLiteral(c, value)
	}
	condition := " in (" + strings.Join(list, ", ") + ")"
	if len(list) == 1 {
		condition = " = " + list[0]
	}
	add(condition, func(value string, _ bool) bool { return !values[value] })
	return found
}

func sqlLiteral(c rowstore.Column, value string) string {
	if c.Is("number") || c.Is("truth") {
		return value
	}
	return "'" + strings.ReplaceAll(value, "'", "''") + "'"
}
