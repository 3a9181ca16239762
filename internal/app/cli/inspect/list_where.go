package inspect

import (
	"fmt"
	"io"
	"strconv"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

// search is list with --where or --reverse. Its output has the same format.
func (c *List) search(t *selection.Table) (*output.Result, error) {
	f, err := parseWhere(c.Where)
	if err != nil {
		return nil, err
	}
	c.Where = f.String()
	found, err := selection.Query(t, selection.Service.Events, c.request())
	if err != nil {
		return nil, err
	}
	view := ListView{Entries: []entryView{}, After: found.Next}
	for _, e := range found.Events {
		view.Entries = append(view.Entries, viewEntry(e))
	}
	switch {
	case found.Partial:
		view.Note = fmt.Sprintf("search limit reached; the remaining rows may contain matching %ss", t.Noun())
	case found.ArchiveCommand != "":
		view.Note = archivedNote(t)
	case len(found.Events) == 0:
		view.Note = "no matching " + t.Noun() + "s"
	}
	return t.Result(view, func(w io.Writer) { c.write(t, w, found, view.Note) }, c.next(t, found)), nil
}

func archivedNote(t *selection.Table) string {
	return "no matching " + t.Noun() + "s in the table; retention may have moved them to the archive, which the next command searches"
}

// request adds the other flags to the filter.
func (c *List) request() ops.EventsRequest {
	r := ops.EventsRequest{Where: c.Where, Cursor: c.After, Descending: c.Reverse, Limit: c.Limit}
	add := func(field, value string) {
		if value != "" {
			r.Where += " " + ops.FilterTerm(field, value)
		}
	}
	add("type", c.Type)
	add("key", c.Key)
	add("destination", c.Destination)
	if c.State != "any" {
		add("state", c.State)
	}
	if row, err := strconv.ParseInt(c.After, 10, 64); err == nil { // a row ID instead of a cursor
		bound := fmt.Sprintf("%d..", row)
		if c.Reverse {
			bound = fmt.Sprintf("..%d", row)
		}
		r.Where, r.Cursor = fmt.Sprintf("%s row:%s !row:%d", r.Where, bound, row), ""
	}
	return r
}
