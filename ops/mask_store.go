package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// maskedStore applies the Mask of the context to the errors and task results that a store
// returns. They are strings in package store, so a Service must read them through this type.
type maskedStore struct {
	store.SQLStore
	db    *opsdb.DB
	table string
}

func (m *maskedStore) List(ctx context.Context, p store.ListParams) (store.Page, error) {
	page, err := m.SQLStore.List(ctx, p)
	return page, cmp.Or(err, m.maskEntries(ctx, addressesOf(page.Entries)))
}

func (m *maskedStore) Show(ctx context.Context, id string) ([]store.Detail, error) {
	details, err := m.SQLStore.Show(ctx, id)
	for _, d := range details {
		err = cmp.Or(err, m.maskEntries(ctx, addressesOf(d.Entries)))
	}
	return details, err
}

func (m *maskedStore) Scan(ctx context.Context, p store.ScanParams) (store.ScanPage, error) {
	page, err := m.SQLStore.Scan(ctx, p)
	return page, cmp.Or(err, m.maskEntries(ctx, scannedEntries(page)))
}

func (m *maskedStore) CountFailures(ctx context.Context, destination string, limit int) ([]store.FailureCount, error) {
	counts, err := m.SQLStore.CountFailures(ctx, destination, limit)
	for i, c := range counts {
		counts[i].Message = visibleError(ctx, c.Message)
	}
	return counts, err
}

// receiptPosition matches an HTTP status, the number of omitted receipts, or a partition and
// offset. The rest of a receipt is usually the target, which can contain a header's value.
var receiptPosition = regexp.MustCompile(`^\d{3}(?:` + cause.HTMLPage + `)?$|^\+\d+ more$|(?:/\d{1,4})?@\d+(?:-\d+)?$`)

// maskedHistorian applies the Mask of the context to the receipts that a store returns.
type maskedHistorian struct{ stored store.Historian }

func (m maskedHistorian) History(ctx context.Context, row string) ([]store.SettledBatch, error) {
	batches, err := m.stored.History(ctx, row)
	for i, b := range batches {
		if maskOf(ctx).hasRules() && len(b.Receipts) > 0 {
			batches[i].Receipts = convertAll(b.Receipts, maskReceipt)
		}
	}
	return batches, err
}

func maskReceipt(receipt string) string {
	if position := receiptPosition.FindString(receipt); position != receipt {
		return errtext.Masked + position
	}
	return receipt
}

func (m *maskedStore) Apply(ctx context.Context, p store.ApplyParams, record store.ApplyFunc) ([]string, error) {
	changed, err := m.SQLStore.Apply(ctx, p, record)
	return changed, visibleRejection(ctx, err)
}

func (m *maskedStore) Retry(ctx context.Context, t store.Target) (int, error) {
	changed, err := m.SQLStore.Retry(ctx, t)
	return changed, visibleRejection(ctx, err)
}

func (m *maskedStore) Skip(ctx context.Context, t store.Target) (int, error) {
	changed, err := m.SQLStore.Skip(ctx, t)
	return changed, visibleRejection(ctx, err)
}

// visibleRejection removes the database's text, which can quote the row, from a store.ErrRowRejected.
func visibleRejection(ctx context.Context, err error) error {
	if !errors.Is(err, store.ErrRowRejected) || !maskOf(ctx).hasRules() {
		return err
	}
	rows, _, found := strings.Cut(err.Error(), store.ErrRowRejected.Error()+": ")
	if !found {
		return err
	}
	return outrider.WithHint(fmt.Errorf("%s%w: %s", rows, store.ErrRowRejected, errtext.Masked), outrider.Hint(err))
}

func scannedEntries(page store.ScanPage) []*store.Entry {
	entries := make([]*store.Entry, len(page.Events))
	for i := range page.Events {
		entries[i] = &page.Events[i].Entry
	}
	return entries
}
