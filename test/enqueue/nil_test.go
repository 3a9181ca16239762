package enqueue

import (
	"context"
	"database/sql"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/outriderpgx"
)

// Whoever forgot to begin is told so.
func TestAddThroughNil(t *testing.T) {
	t.Parallel()
	o, err := outrider.New(outrider.Config{Dialect: outrider.Postgres})
	if err != nil {
		t.Fatal(err)
	}
	var tx pgx.Tx
	for name, by := range map[string]outrider.Execer{
		"nothing": nil, "*sql.Tx": (*sql.Tx)(nil), "*sql.DB": (*sql.DB)(nil), "*sql.Conn": (*sql.Conn)(nil),
		"pgx.Tx": outriderpgx.Tx(tx), "*pgxpool.Pool": outriderpgx.Tx((*pgxpool.Pool)(nil)), "nothing by pgx": outriderpgx.Tx(nil),
	} {
		err := o.Add(context.Background(), by, outrider.Event{AggregateType: "a", AggregateID: "1", Type: "T"})
		if err == nil || !strings.Contains(err.Error(), "passed to Add is nil") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
