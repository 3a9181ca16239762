package selection

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// copyService is the service of an adopted table's copies, with that table's IDs in its requests and results.
// Rows and ChangeRequest.Rows keep the copies' own IDs, which no command prints.
type copyService struct {
	Service
	table *Table
}

// find returns the row IDs of the copies of a row or event. A row that was updated can have several.
func (c copyService) find(ctx context.Context, id string) (rows []string, err error) {
	t := c.table.chosen
	if rows, known := t.copyRows[id]; known {
		return rows, nil
	}
	page, err := c.Service.Events(ctx, ops.EventsRequest{Where: ops.FilterTerm("origin", strings.TrimSpace(id)), Descending: true, Limit: store.MaxRows})
	for _, e := range page.Events {
		rows = append(rows, e.Row)
	}
	// Only the event ID has an index.
	if page.Partial {
		var indexed []string
		indexed, err = c.findByEventID(ctx, id)
		rows = append(rows, indexed...)
		c.table.Say("note: not all copies were searched; one with another event ID than its row, or whose row is deleted, may be omitted")
	}
	if err != nil {
		return nil, err
	}
	slices.SortFunc(rows, filter.CompareRows)
	t.copyRows = map[string][]string{id: slices.Compact(rows)}
	return t.copyRows[id], nil
}

func (c copyService) findByEventID(ctx context.Context, id string) (rows []string, err error) {
	var originals []ops.EventDetail
	if t := c.table.chosen; t.Copies == nil {
		err = c.table.Call(t.origin(), false, func(client *admin.Client) (err error) {
			originals, err = client.Lookup(ctx, id)
			return err
		})
	} else {
		originals, err = WithSourceService(c.table, t.Copies.Origin, CanInspect, func(local *ops.Service) ([]ops.EventDetail, error) { return local.Lookup(ctx, id) })
	}
	for _, original := range append(originals, ops.EventDetail{ID: id}) {
		if isUUID(original.ID) && err == nil {
			var copies []ops.EventDetail
			copies, err = c.Service.Lookup(ctx, original.ID)
			for _, d := range copies {
				rows = append(rows, d.Row)
			}
		}
	}
	return rows, err
}

func isUUID(id string) bool {
	_, err := outrider.ParseID(id)
	return err == nil
}

// forEach calls f with the row ID of each copy of a row or event.
func (c copyService) forEach(ctx context.Context, id string, f func(row string) error) error {
	rows, err := c.find(ctx, id)
	for _, row := range rows {
		if err := f(row); err != nil {
			return err
		}
	}
	return err
}

func (c copyService) noCopy(id string) error {
	return outrider.WithHint(fmt.Errorf("copy of event %.80q %w", id, ops.ErrNotFound),
		"the row may precede the further destinations, or retention may have removed its copy")
}

// rowNames collects the places at which a result has the row ID of a copy.
type rowNames struct {
	rows  []*string
	texts []rowInText
}

// rowInText is a text that can have a row ID after a prefix.
type rowInText struct {
	text        *string
	prefix, row string
}

func (n *rowNames) add(rows ...*string) { n.rows = append(n.rows, rows...) }

func (n *rowNames) addEvent(e *ops.Event) {
	n.add(&e.Row, &e.BlockedBy)
	n.texts = append(n.texts, rowInText{&e.Reason, store.ReasonHeldBehind, e.BlockedBy})
}

// translate replaces the row IDs unless err is set. It names a copy that is no longer stored as copy-N, which selects nothing.
func (c copyService) translate(ctx context.Context, n rowNames, err error) error {
	names := map[string]string{}
	var rows []string
	for _, row := range n.rows {
		if *row != "" && names[*row] == "" {
			rows, names[*row] = append(rows, *row), "copy-"+*row
		}
	}
	for chunk := range slices.Chunk(rows, store.MaxRows) {
		var page ops.EventPage
		if err == nil {
			page, err = c.Service.Events(ctx, ops.EventsRequest{Where: "row:" + strings.Join(chunk, ","), Limit: store.MaxRows})
		}
		for _, e := range page.Events {
			names[e.Row] = cmp.Or(e.OriginRow, e.EventID) // the origin is unknown if the copy's row was deleted
		}
	}
	for _, row := range n.rows {
		*row = names[*row]
	}
	for _, t := range n.texts {
		*t.text = strings.Replace(*t.text, t.prefix+t.row, t.prefix+names[t.row], 1)
	}
	return err
}

// byOrigin leaves an invalid filter for the service to report.
func byOrigin(where string) string {
	if f, err := filter.Parse(where); err == nil {
		return f.ByOrigin().String()
	}
	return where
}

func (c copyService) Lookup(ctx context.Context, id string) (events []ops.EventDetail, err error) {
	err = c.forEach(ctx, id, func(row string) error {
		found, err := c.Service.Lookup(ctx, row)
		events = append(events, found...)
		return err
	})
	var n rowNames
	for i := range events {
		n.add(&events[i].Row)
		for j := range events[i].Destinations {
			n.addEvent(&events[i].Destinations[j])
		}
	}
	return events, c.translate(ctx, n, err)
}

func (c copyService) Explain(ctx context.Context, r ops.DiagnosisRequest) (all ops.Explanations, err error) {
	err = c.forEach(ctx, r.ID, func(row string) error {
		one, err := c.Service.Explain(ctx, ops.DiagnosisRequest{ID: row, Destination: r.Destination})
		one.Explanations = append(all.Explanations, one.Explanations...)
		all = one
		return err
	})
	if err == nil && len(all.Explanations) == 0 {
		err = c.noCopy(r.ID)
	}
	var n rowNames
	for i := range all.Explanations {
		x := &all.Explanations[i]
		if n.addEvent(&x.Event); x.Head != nil {
			n.addEvent(x.Head)
		}
		for j := range x.Reasons {
			n.texts = append(n.texts, rowInText{&x.Reasons[j].Text, "row ", x.Event.BlockedBy})
		}
	}
	return all, c.translate(ctx, n, err)
}

func (c copyService) Trace(ctx context.Context, r ops.DiagnosisRequest) (all ops.Traces, err error) {
	err = c.forEach(ctx, r.ID, func(row string) error {
		one, err := c.Service.Trace(ctx, ops.DiagnosisRequest{ID: row, Destination: r.Destination})
		all.Traces = append(all.Traces, one.Traces...)
		return err
	})
	if err == nil && len(all.Traces) == 0 {
		err = c.noCopy(r.ID)
	}
	var n rowNames
	for i := range all.Traces {
		t := &all.Traces[i]
		n.add(&t.Row)
		for j := range t.Steps {
			text := &t.Steps[j].Text
			n.texts = append(n.texts, rowInText{text, "written as row ", t.Row})
			if head := &t.Steps[j].BlockedBy; *head != "" {
				n.rows, n.texts = append(n.rows, head), append(n.texts, rowInText{text, store.ReasonHeldBehind, *head})
			}
		}
	}
	return all, c.translate(ctx, n, err)
}

func (c copyService) Events(ctx context.Context, r ops.EventsRequest) (ops.EventPage, error) {
	r.Where = byOrigin(r.Where)
	page, err := c.Service.Events(ctx, r)
	var n rowNames
	for i := range page.Events {
		n.addEvent(&page.Events[i])
	}
	return page, c.translate(ctx, n, err)
}

func (c copyService) Failures(ctx context.Context, r ops.FailuresRequest) (ops.FailureReport, error) {
	r.Where = byOrigin(r.Where)
	report, err := c.Service.Failures(ctx, r)
	var n rowNames
	for i := range report.Groups {
		n.add(&report.Groups[i].Row)
	}
	return report, c.translate(ctx, n, err)
}

func (c copyService) Overview(ctx context.Context) (ops.Overview, error) {
	o, err := c.Service.Overview(ctx)
	var n rowNames
	for i := range o.Causes.Causes {
		n.add(&o.Causes.Causes[i].Row)
	}
	return o, c.translate(ctx, n, err)
}

func (c copyService) Retry(ctx context.Context, by ops.Actor, r ops.ChangeRequest) (ops.ChangeResult, error) {
	return c.change(ctx, by, r, Service.Retry)
}

func (c copyService) Skip(ctx context.Context, by ops.Actor, r ops.ChangeRequest) (ops.ChangeResult, error) {
	return c.change(ctx, by, r, Service.Skip)
}

func (c copyService) change(ctx context.Context, by ops.Actor, r ops.ChangeRequest, method ChangeMethod) (total ops.ChangeResult, err error) {
	if r.ID == "" {
		return method(c.Service, ctx, by, r)
	}
	err = c.forEach(ctx, r.ID, func(row string) error {
		r.ID = row
		one, err := method(c.Service, ctx, by, r)
		one.Changed += total.Changed
		total = one
		return err
	})
	return total, err
}

func (c copyService) Preview(ctx context.Context, by ops.Actor, r ops.PreviewRequest) (ops.Preview, error) {
	if i := slices.IndexFunc(r.IDs, func(id string) bool { return !isUUID(id) }); i >= 0 {
		return ops.Preview{}, outrider.WithHint(command.Usagef("for a further destination, --ids-file takes only event IDs that are UUIDs, got %.80q", r.IDs[i]),
			"select rows with --where id:7,9 or --where row:100..200")
	}
	r.Where = byOrigin(r.Where)
	p, err := c.Service.Preview(ctx, by, r)
	var n rowNames
	n.add(&p.FromRow, &p.ToRow)
	for i := range p.Samples {
		if sample := &p.Samples[i]; sample.OriginRow != "" { // it can be archived
			sample.Row = sample.OriginRow
		} else {
			n.add(&sample.Row)
		}
	}
	return p, c.translate(ctx, n, err)
}

func (c copyService) OperationItems(ctx context.Context, r ops.ItemsRequest) (ops.ItemPage, error) {
	page, err := c.Service.OperationItems(ctx, r)
	var n rowNames
	for i := range page.Items {
		n.add(&page.Items[i].Row)
	}
	return page, c.translate(ctx, n, err)
}

// TranslateBounds is for an operation that a command prints, whether a service or a runner has returned it.
func (t *Table) TranslateBounds(selected *ops.Selection) {
	if t.copies != nil {
		_ = t.copies.translate(t.Ctx, rowNames{rows: []*string{&selected.FromRow, &selected.ToRow}}, nil) // the IDs are then marked as those of copies
	}
}

// LocalService returns the ops.Service behind s, or false for a server.
func LocalService(s Service) (*ops.Service, bool) {
	if copies, ok := s.(copyService); ok {
		s = copies.Service
	}
	local, ok := s.(*ops.Service)
	return local, ok
}
