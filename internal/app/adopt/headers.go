package adopt

import (
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
)

// renamedHeaders describes the items of header_columns whose names conflict with a standard header.
func renamedHeaders(items []string) (renamed []string) {
	for _, item := range items {
		name, source, _ := strings.Cut(item, "=")
		if _, isSQL := rowstore.Expression(source); isSQL && name == "traceparent" {
			continue // the relay sends it as the event's trace context
		}
		m := sink.Message{Record: &outrider.Record{}}
		m.Headers = map[string]string{name: ""}
		sink.Headers(&m, func(sent, _ string) {
			if sent == sink.HeaderPrefix+name {
				renamed = append(renamed, "a header named "+name+" arrives as "+sent)
			}
		})
	}
	return renamed
}

// renamedHeaderNote reports mapped headers that consumers receive under another name. It is not a
// finding, because such a mapping is valid and must pass adopt --check.
func (rv *review) renamedHeaderNote() []string {
	renamed := renamedHeaders(rv.mapping.HeaderColumns)
	if len(renamed) == 0 || rv.report.Tasks {
		return nil
	}
	note := "Standard header names are reserved: " + strings.Join(renamed, "; ") + "."
	if strings.Contains(note, "traceparent") {
		note += ` To keep the name traceparent, write {name: traceparent, sql: "COLUMN"}.`
	}
	return []string{note}
}
