package streamscan

import (
	"context"

	"github.com/outrider-dev/outrider/store"
)

const (
	defaultListLimit = 50
	// maxListScans is how many pages of a scan one call of List examines.
	maxListScans = 4
)

// List implements the method of store.Inspector. It examines a bounded number of rows, so Next can
// be set on a page that is not full.
func List(ctx context.Context, source Source, p store.ListParams) (store.Page, error) {
	limit := min(p.Limit, store.MaxRows)
	if limit <= 0 {
		limit = defaultListLimit
	}
	params := store.ScanParams{Key: p.Key, After: p.AfterRow, Limit: limit, Content: store.EntryOnly}
	if p.State != store.Unchanged {
		params.States = []store.State{p.State}
	}
	out := store.Page{Entries: []store.Entry{}}
	for range maxListScans {
		page, err := scanType(ctx, source, params, p.Type)
		if err != nil {
			return store.Page{}, err
		}
		for _, e := range page.Events {
			if n := len(out.Entries); n >= limit && out.Entries[n-1].Row != e.Row {
				out.Next = out.Entries[n-1].Row
				return out, nil
			}
			out.Entries = append(out.Entries, e.Entry)
		}
		if out.Next, params.After = page.Next, page.Next; page.Next == "" || len(out.Entries) >= limit {
			break
		}
	}
	return out, nil
}
