package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
)

// The numbers of invoices in the incident.
const (
	missingTaxRates = 24 // more than the approval threshold in relayFile
	closedPeriod    = 7
	invalidInvoices = 1
	behindInvalid   = 5
)

// automation is the actor of the demo's own changes. It differs from the console's
// user, who can therefore approve them.
var automation = ops.Actor{Name: "demo", Origin: "outrider demo"}

// stageIncident leaves failures, a blocked key and a redrive that awaits approval.
func (d *demo) stageIncident(ctx context.Context) error {
	if err := d.shop.issueInvoices(ctx); err != nil {
		return err
	}
	err := retryUntil(ctx, 250*time.Millisecond, func() bool {
		failed, err := d.service.Failures(ctx, ops.FailuresRequest{Where: "destination:billing"})
		return err == nil && failed.Total.N >= missingTaxRates+closedPeriod+invalidInvoices
	})
	if err != nil {
		return err
	}
	d.billing.repaired.Store(true)
	preview, err := d.service.Preview(ctx, automation, ops.PreviewRequest{Verb: ops.VerbRedrive, Where: "destination:billing header.region:EU"})
	if err != nil {
		return err
	}
	_, err = d.service.StartOperation(ctx, automation, ops.StartRequest{Token: preview.Token, Reason: "The EU tax rates are loaded again", Rate: 2})
	if err == nil {
		d.board.say("the billing webhook rejected invoices; approve their redrive in the console")
	}
	return err
}

// archiveFirstOrders runs a cleanup with a short period, so that the console has an
// archive to show before the relay's own period has passed.
func (d *demo) archiveFirstOrders(ctx context.Context) error {
	file := filepath.Join(d.dir, "cleanup.yaml")
	if err := os.WriteFile(file, d.configuration(time.Second), 0o600); err != nil {
		return err
	}
	return retryUntil(ctx, 3*time.Second, func() bool {
		_, _ = d.operator(ctx, "cleanup", "run", "-c", file, "--table", "outbox_events") // fails while the relay's cleanup runs
		found, err := d.service.Archives(ctx, ops.ArchivesRequest{})
		return err == nil && len(found.Archives) > 0
	})
}

// retryUntil calls done after each interval, until it returns true or ctx ends.
func retryUntil(ctx context.Context, interval time.Duration, done func() bool) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(interval):
			if done() {
				return nil
			}
		}
	}
}

// issueInvoices commits the events of the incident.
func (s *shop) issueInvoices(ctx context.Context) error {
	tx, err := s.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	number := 1000
	for _, group := range []struct {
		size                  int
		region, currency, key string
	}{
		{missingTaxRates, "EU", "EUR", ""}, {closedPeriod, "US", "USD", ""},
		{invalidInvoices, "US", "", "account-17"}, {behindInvalid, "US", "USD", "account-17"},
	} {
		for range group.size {
			number++
			in := invoice{fmt.Sprint("INV-", number), group.region, fmt.Sprintf("%d.00", number%900), group.currency}
			payload, err := json.Marshal(in)
			if err != nil {
				return err
			}
			if err := s.outbox.Add(ctx, tx, outrider.Event{
				AggregateType: "invoice", AggregateID: in.Invoice, Type: "InvoiceIssued", Key: group.key,
				Headers: map[string]string{"region": in.Region}, Payload: payload,
			}); err != nil {
				return err
			}
		}
	}
	return tx.Commit()
}
