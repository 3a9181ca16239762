package enqueue

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

// BenchmarkAdd reports the rate of Outbox.Add relative to a hand-written INSERT. Each iteration is one pair.
func BenchmarkAdd(b *testing.B) {
	mysql := openMySQL(b, testdb.MySQL(b), "interpolateParams=true")
	if _, err := migrate.Up(b.Context(), mysql, migrate.Options{Dialect: outrider.MySQL}); err != nil {
		b.Fatal(err)
	}
	postgres := open(b, migrated(b, outrider.PayloadBytea), pgx.QueryExecModeCacheStatement)
	for dialect, db := range map[outrider.Dialect]*sql.DB{outrider.Postgres: postgres, outrider.MySQL: mysql} {
		for size, transactions := range map[int]int{1: 300, 100: 20} {
			b.Run(fmt.Sprintf("%s/%d", dialect, size), func(b *testing.B) { compareAdd(b, db, dialect, size, transactions) })
		}
	}
}

func compareAdd(b *testing.B, db *sql.DB, dialect outrider.Dialect, size, transactions int) {
	b.Helper()
	outbox, err := outrider.New(outrider.Config{Dialect: dialect})
	if err != nil {
		b.Fatal(err)
	}
	event := outrider.Event{AggregateType: "order", AggregateID: "42", Type: "OrderPlaced", Payload: make([]byte, 200)}
	events := slices.Repeat([]outrider.Event{event}, size)
	rows := slices.Repeat([]string{"(?, ?, ?, ?)"}, size)
	if dialect == outrider.Postgres {
		for i := range rows {
			rows[i] = fmt.Sprintf("($%d, $%d, $%d, $%d)", 4*i+1, 4*i+2, 4*i+3, 4*i+4)
		}
	}
	insert := "insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values " + strings.Join(rows, ", ")
	byHand := func(tx *sql.Tx) error {
		_, err := tx.ExecContext(b.Context(), insert, slices.Repeat([]any{event.AggregateType, event.AggregateID, event.Type, event.Payload}, size)...)
		return err
	}
	withAdd := func(tx *sql.Tx) error { return outbox.Add(b.Context(), tx, events...) }
	seconds := func(enqueue func(*sql.Tx) error) float64 {
		return timeTransactions(b, db, transactions, enqueue).Seconds()
	}

	var ratios []float64
	for b.Loop() {
		var hand, add float64
		if len(ratios)%2 == 0 {
			hand, add = seconds(byHand), seconds(withAdd)
		} else {
			add, hand = seconds(withAdd), seconds(byHand)
		}
		ratios = append(ratios, hand/add)
	}
	slices.Sort(ratios)
	b.ReportMetric(ratios[len(ratios)/2], "ratio")
}

func timeTransactions(b *testing.B, db *sql.DB, count int, enqueue func(*sql.Tx) error) time.Duration {
	b.Helper()
	start := time.Now()
	for range count {
		tx, err := db.BeginTx(b.Context(), nil)
		if err == nil {
			err = enqueue(tx)
		}
		if err == nil {
			err = tx.Commit()
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	return time.Since(start)
}
