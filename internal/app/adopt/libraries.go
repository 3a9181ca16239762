package adopt

import (
	"cmp"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/adopt/library"
	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// addLibrary completes the facts with the mapping of the library that owns a table, if any. That
// mapping is for a relay, so a table of tasks is still inferred.
func (f *Facts) addLibrary(table *sample.Table) error {
	l := library.Recognize(table.Columns)
	if l == nil {
		return nil
	}
	if f.Library = l.Name; f.Tasks {
		return nil
	}
	m, err := l.Describe(table)
	if err != nil {
		return err
	}
	given := f.clone()
	for _, s := range settings {
		if !given.knows(s.key) {
			s.assign(&f.Table, &m.Table)
		}
	}
	for key, reason := range m.Reasons {
		if !given.knows(key) {
			f.Why[key] = cmp.Or(f.Why[key], reason)
		}
	}
	for _, q := range m.Questions {
		if !given.knows(q.Key) && !slices.ContainsFunc(f.Questions, func(other Question) bool { return other.Key == q.Key }) {
			f.Questions = append(slices.Clip(f.Questions), libraryQuestion(q))
		}
	}
	for _, d := range m.Differences {
		f.Findings = append(slices.Clip(f.Findings), Finding(d))
	}
	mapped := mappedColumns(&m.Table, table.Columns)
	if added := filter(table.Columns, func(c rowstore.Column) bool { return !mapped[c.Name] && m.Unused[c.Name] == "" }); len(added) > 0 {
		f.Findings = append(slices.Clip(f.Findings), Finding{"added-columns", "the mapping ignores columns that the known versions of " + l.Name + " do not use",
			"columns: " + (&sample.Table{Columns: added}).ColumnList(), "if they decide which rows are sent or what a message contains, add them to the mapping"})
	}
	maps.Copy(f.Ignored, m.Unused)
	f.Exact, f.partitioner = true, m.Partitioner
	return nil
}

func libraryQuestion(q library.Question) Question {
	question := Question{Key: q.Key, Text: q.Text, Evidence: q.Evidence}
	if q.Default != "" {
		question.Default = yamlValue(q.Default)
		question.Choices = []Choice{{Answer: question.Default}}
	}
	return question
}

// assign copies the value of the key from one mapping to another.
func (s setting) assign(dst, src *rowstore.Table) {
	switch {
	case s.column != nil:
		*s.column(dst) = *s.column(src)
	case s.text != nil:
		*s.text(dst) = *s.text(src)
	case s.list != nil:
		*s.list(dst) = *s.list(src)
	case s.status != nil && src.Status != nil:
		dst.Status = cmp.Or(dst.Status, &rowstore.Status{})
		if *s.status(dst.Status) = *s.status(src.Status); s.key == "status.pending" {
			dst.AlsoPending = src.AlsoPending
		}
	case s.key == "unordered":
		dst.Unordered = src.Unordered && dst.Key == ""
	case s.key == "min_age":
		dst.MinAge = src.MinAge
	case s.writes != nil:
		*s.writes(dst) = *s.writes(src)
	case s.key == "timestamp_zone":
		dst.TimestampZone = src.TimestampZone
	}
}

// findLibraryRisks reviews a mapping of a library's table that did not come from addLibrary.
func (rv *review) findLibraryRisks() error {
	l := library.Recognize(rv.table.Columns)
	if l == nil || rv.report.facts.Exact || !l.Jobs && (!l.Shared || rv.mapping.Where != "") {
		return nil
	}
	m, err := l.Describe(rv.table)
	if err != nil {
		return err
	}
	for _, d := range m.Differences {
		if d.Name == "jobs" {
			rv.report.Finding = append(rv.report.Finding, Finding(d))
		}
	}
	if where := m.Table.Where; l.Shared && where != "" {
		if n := rv.db.Number("select count(x) from " + rv.table.Subquery("case when "+where+" then null else 1 end as x")); n > 0 {
			rv.add("library-rows", "the relay sends and finishes rows that "+l.Name+" does not send to a broker", countRows(n)+rv.table.Scope()+"; "+m.Reasons["where"],
				"add to the mapping: where: "+yamlValue(where))
		}
	}
	return nil
}
