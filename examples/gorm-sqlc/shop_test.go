package shop

import (
	"errors"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestEventSharesTheTransaction(t *testing.T) {
	ctx := t.Context()
	pool, err := pgxpool.New(ctx, testdb.Postgres(t))
	must(t, err)
	defer pool.Close()
	db := stdlib.OpenDBFromPool(pool)
	defer db.Close()
	testdb.Script(t, db, "sql/schema.sql")
	// A repeated customer fails at the commit, after the event was inserted.
	_, err = db.Exec(`alter table orders add unique (customer) deferrable initially deferred`)
	must(t, err)
	_, err = migrate.Up(ctx, db, migrate.Options{Dialect: outrider.Postgres})
	must(t, err)
	outbox, err := outrider.New(outrider.Config{Dialect: outrider.Postgres})
	must(t, err)
	orm, err := gorm.Open(postgres.New(postgres.Config{Conn: db}))
	must(t, err)
	prepared := orm.Session(&gorm.Session{PrepareStmt: true})

	alwaysPrepared, err := gorm.Open(postgres.New(postgres.Config{Conn: db}), &gorm.Config{PrepareStmt: true})
	must(t, err)
	for i, session := range []*gorm.DB{orm, prepared, alwaysPrepared} {
		err := session.Transaction(func(tx *gorm.DB) error { return enqueuePlaced(ctx, outbox, tx.ConnPool, Order{}) })
		if !errors.Is(err, outrider.ErrNoTransaction) {
			t.Errorf("session %d: tx.ConnPool was not refused: %v", i, err)
		}
	}

	for name, place := range map[string]func(string) error{
		"GORM":          func(customer string) error { return PlaceWithGORM(ctx, orm, outbox, customer) },
		"GORM prepared": func(customer string) error { return PlaceWithGORM(ctx, prepared, outbox, customer) },
		"sqlc":          func(customer string) error { return PlaceWithSQLC(ctx, pool, outbox, customer) },
	} {
		customer := name + ` "\김`
		must(t, place(customer))
		if place(customer) == nil {
			t.Errorf("%s: the second order was committed", name)
		}
		var events int
		must(t, db.QueryRow(`select count(*) from outbox_events where convert_from(payload, 'UTF8')::json->>'customer' = $1`, customer).Scan(&events))
		if events != 1 {
			t.Errorf("%s: %d events for one committed order", name, events)
		}
	}
}
