package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
)

// streamScenarios drain the stream layout on MySQL. Its steady loads are among steadyScenarios.
func streamScenarios() []scenario {
	const memoryLimit = 200e6 / (1 << 20) // 200 MB in MiB
	return []scenario{
		{"mysql-stream", "MySQL stream, drain to Kafka", needsMySQL | needsKafka,
			side{"outrider", drainMySQLStream(1)}, side{"polling loop", drainMySQLLoop},
			[]figure{{perSecond, ratio, atLeast(4)}}},
		{"mysql-stream-fanout", "MySQL stream, drain to Kafka", needsMySQL | needsKafka,
			side{"three destinations", drainMySQLStream(3)}, side{"one", drainMySQLStream(1)},
			[]figure{{rowWrites, alone, never(0.05)}, {peakMiB, alone, never(memoryLimit)}, {perSecond, ratio, reported}}},
	}
}

// mysqlLayout is a table that a drain or a steady load on MySQL uses.
type mysqlLayout struct {
	create func(context.Context, *sql.DB) error
	// backlog inserts the events of the derived table %s, whose column n numbers them.
	// The event ID contains that number, which the consumer uses to check the order.
	backlog string
	table   string
}

var (
	streamLayout = mysqlLayout{
		create: func(ctx context.Context, db *sql.DB) error {
			_, err := migrate.Up(ctx, db, migrate.Options{Dialect: outrider.MySQL, Set: migrate.Positions})
			return err
		},
		backlog: `insert into outbox_events (id, event_id, aggregate_type, aggregate_id, event_type, payload)
			select n, unhex(lpad(hex(n), 32, '0')), 'order', n * 7919 mod ?, 'OrderPlaced', repeat('x', ?) from %s`,
		table: "outbox_events",
	}
	loopLayout = mysqlLayout{
		create: func(ctx context.Context, db *sql.DB) error {
			_, err := db.ExecContext(ctx, `create table outbox (id bigint auto_increment primary key, event_id char(36) not null,
				aggregate_id varchar(100) not null, event_type varchar(100) not null, payload longblob not null,
				created_at timestamp(6) not null default current_timestamp(6))`)
			return err
		},
		backlog: `insert into outbox (id, event_id, aggregate_id, event_type, payload)
			select n, lpad(hex(n), 36, '0'), n * 7919 mod ?, 'OrderPlaced', repeat('x', ?) from %s`,
		table: "outbox",
	}
)

// filled creates a database with this layout and a backlog of n events.
func (l mysqlLayout) filled(ctx context.Context, e *env, n int) (dsn string, drop func(), err error) {
	dsn, name, err := newMySQL(ctx, e.mysql)
	drop = func() { dropMySQL(e.mysql, name) } //nolint:contextcheck // also runs after an interrupt
	if err == nil {
		err = withMySQL(dsn, func(db *sql.DB) error { return l.fill(ctx, db, n) })
	}
	if err != nil {
		drop()
		return "", nil, err
	}
	return dsn, drop, nil
}

func (l mysqlLayout) fill(ctx context.Context, db *sql.DB, n int) error {
	if err := l.create(ctx, db); err != nil {
		return err
	}
	const perTransaction = 1000 // also MySQL's default limit on recursion
	for first := 1; first <= n; first += perTransaction {
		numbers := fmt.Sprintf(`(with recursive s (n) as (select %d union all select n + 1 from s where n < %d) select n from s) numbers`,
			first, min(n, first+perTransaction-1))
		if _, err := db.ExecContext(ctx, fmt.Sprintf(l.backlog, numbers), keys, payload); err != nil {
			return err
		}
	}
	_, err := db.ExecContext(ctx, `analyze table `+l.table)
	return err
}

// drainMySQLStream drains a backlog to one Kafka topic for each destination. The rate counts each event once.
func drainMySQLStream(destinations int) func(context.Context, *env) (sample, error) {
	return func(ctx context.Context, e *env) (sample, error) {
		return drainMySQLToKafka(ctx, e, streamLayout, destinations, childSpec{Role: roleRelay, Stream: true, Profile: e.profile})
	}
}

func drainMySQLLoop(ctx context.Context, e *env) (sample, error) {
	return drainMySQLToKafka(ctx, e, loopLayout, 1, childSpec{Role: roleMySQLLoop})
}

// drainMySQLToKafka runs a publisher, and verifies that each topic received all events in order.
func drainMySQLToKafka(ctx context.Context, e *env, layout mysqlLayout, destinations int, spec childSpec) (sample, error) {
	n := e.drained()
	dsn, drop, err := layout.filled(ctx, e, n)
	if err != nil {
		return nil, err
	}
	defer drop()
	var audits []*audit
	var topics []string
	for range destinations {
		a := newAudit(n)
		t, err := newTopic(ctx, e, a.see)
		if err != nil {
			return nil, err
		}
		defer t.stop()
		audits, topics = append(audits, a), append(topics, t.name)
	}
	spec.DSN, spec.Kafka, spec.Topic, spec.OtherTopics = dsn, e.kafka, topics[0], topics[1:]
	before, err := mysqlRowWrites(ctx, dsn)
	if err != nil {
		return nil, err
	}
	s, err := drain(ctx, n*destinations, spec)
	if err != nil {
		return nil, err
	}
	after, err := mysqlRowWrites(ctx, dsn)
	s[perSecond] /= float64(destinations)
	s[rowWrites] = float64(after-before) / float64(n)
	for _, a := range audits {
		err = errors.Join(err, a.complete(ctx))
	}
	return s, err
}

// mysqlRowWrites returns the number of rows that InnoDB has inserted, updated or deleted on the whole server.
func mysqlRowWrites(ctx context.Context, dsn string) (total int64, err error) {
	err = withMySQL(dsn, func(db *sql.DB) error {
		for _, counter := range []string{"Innodb_rows_inserted", "Innodb_rows_updated", "Innodb_rows_deleted"} {
			var name string
			var rows int64
			if err := db.QueryRowContext(ctx, `show global status like '`+counter+`'`).Scan(&name, &rows); err != nil {
				return fmt.Errorf("read %s: %w", counter, err)
			}
			total += rows
		}
		return nil
	})
	return total, err
}

// runMySQLLoop is the polling loop on a backlog: it ends after spec.Events events.
func runMySQLLoop(ctx context.Context, spec childSpec, m *meter) error {
	db, err := mystore.OpenDB(spec.DSN)
	if err != nil {
		return err
	}
	defer db.Close()
	client, err := kafkaClient(spec.Kafka, spec.Topic)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := errors.Join(db.PingContext(ctx), client.Ping(ctx)); err != nil {
		return err
	}
	m.begin(time.Now())
	for left := spec.Events; left > 0; {
		n, err := publishFromMySQL(ctx, db, client)
		if err != nil {
			return err
		}
		left -= n
		m.count(n, n)
	}
	return nil
}
