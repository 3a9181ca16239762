package main

import (
	"context"
	"database/sql"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/mystore"
)

// loopPause is how long the polling loop sleeps after it finds the table empty.
const loopPause = 20 * time.Millisecond

// runPollingLoop is the hand-written publisher that the steady-load scenarios compare
// with: it locks rows with SKIP LOCKED, produces them, deletes them and commits.
func runPollingLoop(ctx context.Context, spec childSpec, m *meter) error {
	client, err := kafkaClient(spec.Kafka, spec.Topic)
	if err != nil {
		return err
	}
	defer client.Close()
	if strings.HasPrefix(spec.DSN, "mysql:") {
		db, err := mystore.OpenDB(spec.DSN)
		if err != nil {
			return err
		}
		defer db.Close()
		return pollUntilCanceled(ctx, m, func(ctx context.Context) (int, error) { return publishFromMySQL(ctx, db, client) })
	}
	conn, err := pgx.Connect(ctx, spec.DSN)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	return pollUntilCanceled(ctx, m, func(ctx context.Context) (int, error) { return bareTurn(ctx, conn, client) })
}

func pollUntilCanceled(ctx context.Context, m *meter, publish func(context.Context) (int, error)) error {
	m.send(message{Ready: true})
	for ctx.Err() == nil {
		n, err := publish(context.WithoutCancel(ctx))
		if err != nil {
			return err
		}
		if n == 0 {
			time.Sleep(loopPause)
		}
	}
	return nil
}

func publishFromMySQL(ctx context.Context, db *sql.DB, client *kgo.Client) (int, error) {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return 0, err
	}
	defer tx.Rollback()
	ids, records, err := lockMySQLRows(ctx, tx)
	if err != nil {
		return 0, err
	}
	if len(ids) > 0 {
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return 0, err
		}
		if _, err := tx.ExecContext(ctx, `delete from outbox where id in (`+strings.Join(ids, ",")+`)`); err != nil {
			return 0, err
		}
	}
	return len(ids), tx.Commit()
}

func lockMySQLRows(ctx context.Context, tx *sql.Tx) (ids []string, records []*kgo.Record, err error) {
	rows, err := tx.QueryContext(ctx, `select id, event_id, aggregate_id, event_type, payload
		from outbox order by id limit 1000 for update skip locked`)
	if err != nil {
		return nil, nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var id, event, key, typ string
		var value []byte
		if err := rows.Scan(&id, &event, &key, &typ, &value); err != nil {
			return nil, nil, err
		}
		ids, records = append(ids, id), append(records, plainRecord(event, key, typ, value))
	}
	return ids, records, rows.Err()
}
