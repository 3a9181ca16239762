package service_test

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/service"
)

func TestOutboxReportsThatItDoesNotUseTheAdoptedTable(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	check(t, errorOf(db.Exec("create table order_outbox (id integer primary key, payload text, sent_at timestamp)")))
	o := open(t, service.Config{Database: url, Destinations: anyDestination, Table: &rowstore.Table{Name: "order_outbox", PublishedAt: "sent_at"}}).Outbox()
	ctx := t.Context()
	_, _, lookup := o.FindTask(ctx, db, outrider.NewID())
	for _, err := range []error{lookup, o.Add(ctx, outrider.WithoutTransaction(db), newEvent("A")), errorOf(o.AddTasks(ctx, outrider.WithoutTransaction(db), outrider.Task{Type: "Mail"})), errorOf(o.CancelTask(ctx, outrider.WithoutTransaction(db), "Mail", "1"))} {
		if err == nil || !strings.HasSuffix(err.Error(), "order_outbox, which this call does not use") {
			t.Errorf("got %v", err)
		}
	}
}
