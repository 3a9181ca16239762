package ops

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"sync"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// Operations previews, starts and controls bulk operations. A Runner performs them.
// Every method can return ErrNoOpsTables.
type Operations struct {
	cfg     ServiceConfig
	db      *opsdb.DB
	queries *Queries
	audit   *AuditLog

	searches sync.Map // the latest *runningSearch of each actor
}

// GetOperation returns an operation or a preview, or ErrNotFound.
func (o *Operations) GetOperation(ctx context.Context, r OperationRequest) (Operation, error) {
	op, err := o.load(ctx, r.ID)
	if err != nil {
		return Operation{}, err
	}
	return op.visible(ctx), nil
}

// ListOperations returns a page of the operations that were started.
func (o *Operations) ListOperations(ctx context.Context, r ListOperationsRequest) (OperationPage, error) {
	states, err := r.states()
	if err = cmp.Or(err, defaultPageSize(&r.Limit), o.audit.Ready(ctx)); err != nil {
		return OperationPage{}, err
	}
	var after *opsdb.Operation
	if r.After != "" {
		op, err := o.load(ctx, r.After)
		if err != nil {
			return OperationPage{}, err
		}
		after = op.Operation
	}
	rows, err := o.db.Operations.List(ctx, o.cfg.Table, states, after, r.Limit+1)
	if err != nil {
		return OperationPage{}, wrap("list operations", err)
	}
	page := OperationPage{Operations: []Operation{}}
	if len(rows) > r.Limit {
		rows, page.Next = rows[:r.Limit], rows[r.Limit-1].ID
	}
	for i := range rows {
		op, err := decodeOperation(&rows[i])
		if err != nil {
			return OperationPage{}, err
		}
		page.Operations = append(page.Operations, op.visible(ctx))
	}
	return page, nil
}

func (r ListOperationsRequest) states() ([]string, error) {
	states := []string{string(OperationAwaitingApproval), string(OperationCanary), string(OperationRunning), string(OperationPaused)}
	if !r.Unfinished {
		states = append(states, string(OperationDone), string(OperationCanceled))
	}
	if state := strings.NewReplacer("-", "_", " ", "_", "lled", "led").Replace(string(fold(r.State))); state != "" {
		return []string{state}, checkStateName(state, states...)
	}
	return states, nil
}

func checkStateName(state string, valid ...string) error {
	if state != "" && !slices.Contains(valid, state) {
		return errorf(ErrInvalid, "the state is %q; expected one of %s", state, strings.Join(valid, ", "))
	}
	return nil
}

func defaultPageSize(limit *int) error {
	if *limit = cmp.Or(*limit, 50); *limit < 0 || *limit > store.MaxRows {
		return errorf(ErrInvalid, "the limit is %d; expected 1 to %d", *limit, store.MaxRows)
	}
	return nil
}

// OperationItems returns a page of an operation's items. There are none after
// OperationPolicy.History has passed.
func (o *Operations) OperationItems(ctx context.Context, r ItemsRequest) (ItemPage, error) {
	if strings.Trim(r.After, "0123456789") != "" {
		return ItemPage{}, errorf(ErrInvalid, "the cursor %q is not from a page of items", r.After)
	}
	state := string(fold(r.State))
	op, err := o.load(ctx, r.ID)
	err = cmp.Or(err, defaultPageSize(&r.Limit),
		checkStateName(state, opsdb.ItemQueued, opsdb.ItemReleased, opsdb.ItemSucceeded, opsdb.ItemFailed, opsdb.ItemSkipped))
	if err != nil {
		return ItemPage{}, err
	}
	items, err := o.db.Items.List(ctx, opsdb.ItemFilter{Operation: op.ID, State: state, After: r.After}, r.Limit+1)
	if err != nil {
		return ItemPage{}, wrap("list items", err)
	}
	var page ItemPage
	if len(items) > r.Limit {
		items, page.Next = items[:r.Limit], items[r.Limit-1].SortKey
	}
	page.Items = convertAll(items, func(i opsdb.Item) OperationItem { return visibleItem(ctx, i) })
	return page, nil
}

func visibleItem(ctx context.Context, i opsdb.Item) OperationItem {
	return OperationItem{
		Row: i.Row, EventID: i.EventID, Destination: i.Destination, State: ItemState(i.State), Detail: visibleDetail(ctx, i), ReplayCount: i.ReplayCount,
		AttemptsBefore: i.Attempts, ClassBefore: i.Class, ErrorBefore: i.Error.Visible(ctx), FailedAt: i.FailedAt, AppliedAt: i.AppliedAt,
	}
}

// OperationPayload returns the new payload of an edit, so that an approver can
// review it. The error is ErrNotFound if the operation has none.
func (o *Operations) OperationPayload(ctx context.Context, r OperationRequest) (EditedPayload, error) {
	op, err := o.load(ctx, r.ID)
	if err != nil {
		return EditedPayload{}, err
	}
	payload, err := o.db.Operations.Payload(ctx, op.ID)
	if err == nil && len(payload) == 0 {
		return EditedPayload{}, outrider.WithHint(errorf(ErrNotFound, "operation %s has no payload", op.ID),
			"only an edit has one, until its history period ends or retention erases the event's payload")
	}
	if err != nil {
		return EditedPayload{}, wrap("read the edited payload", err)
	}
	visible := maskOf(ctx).Preview(payload, 0)
	if visible.Hidden {
		return EditedPayload{}, errorf(ErrRefused, "the payload is hidden because masking rules apply to all of it, or it is not JSON")
	}
	return EditedPayload{visible.Bytes()}, nil
}

// itemPages yields all the items that match f, in pages of store.MaxRows.
func (o *Operations) itemPages(ctx context.Context, f opsdb.ItemFilter) iter.Seq2[[]opsdb.Item, error] {
	return func(yield func([]opsdb.Item, error) bool) {
		for {
			items, err := o.db.Items.List(ctx, f, store.MaxRows)
			if err == nil && len(items) == 0 || !yield(items, wrap("read items", err)) || len(items) < store.MaxRows {
				return
			}
			f.After = items[len(items)-1].SortKey
		}
	}
}

// currentEntries reads the events of one to store.MaxRows items of a destination, by
// row ID. A deleted event has no entry.
func (o *Operations) currentEntries(ctx context.Context, items []opsdb.Item) (map[string]store.Entry, error) {
	entries := make(map[string]store.Entry, len(items))
	p := store.ScanParams{Destination: items[0].Destination, Rows: itemRows(items), Limit: store.MaxRows}
	for {
		page, err := o.cfg.store.Scan(ctx, p)
		if err != nil {
			return nil, wrap("read the selected events", err)
		}
		for _, e := range page.Events {
			entries[e.Row] = e.Entry
		}
		if p.After = page.Next; p.After == "" {
			return entries, nil
		}
	}
}

func itemRows(items []opsdb.Item) []string {
	return convertAll(items, func(i opsdb.Item) string { return i.Row })
}
