package cli

import (
	"context"
	"errors"

	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/internal/filter"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// remoteInspector is a store.Inspector for a table on an admin server.
type remoteInspector struct{ *admin.Client }

func (i remoteInspector) Status(ctx context.Context) (store.Status, error) {
	status, err := i.Client.Status(ctx, ops.StatusRequest{})
	return status.StoreStatus(), err
}

func (i remoteInspector) List(ctx context.Context, p store.ListParams) (store.Page, error) {
	r := ops.RowsRequest{Destination: p.Destination, Key: p.Key, Type: p.Type, After: p.AfterRow, Limit: p.Limit}
	if p.State != store.Unchanged {
		r.State = filter.StateName(p.State)
	}
	rows, err := i.Rows(ctx, r)
	page := store.Page{Next: rows.Next}
	for _, e := range rows.Events {
		page.Entries = append(page.Entries, e.Entry())
	}
	return page, err
}

func (i remoteInspector) Show(ctx context.Context, id string) ([]store.Detail, error) {
	found, err := i.Event(ctx, ops.EventRequest{ID: id, Full: true})
	if errors.Is(err, ops.ErrNotFound) {
		_, err = i.Status(ctx) // a missing source is an error, but a missing event is not
	}
	var details []store.Detail
	for _, e := range found.Events {
		details = append(details, e.Detail())
	}
	return details, err
}
