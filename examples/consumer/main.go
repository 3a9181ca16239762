// Command consumer adds up what customers have ordered. It reads orders from Kafka or RabbitMQ,
// which deliver some of them again, and counts each once: see package inbox.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"flag"
	"log"
	"os/signal"
	"syscall"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/inbox"
	"github.com/outrider-dev/outrider/migrate"
)

func main() {
	db := flag.String("db", "postgres://postgres@127.0.0.1/billing", "URL of the consumer's database")
	kafka := flag.String("kafka", "", "Kafka broker address, such as 127.0.0.1:9092")
	rabbit := flag.String("rabbitmq", "", "RabbitMQ URL, such as amqp://guest:guest@127.0.0.1/")
	from := flag.String("from", "orders", "topic or queue")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	b, err := openBilling(ctx, *db)
	switch {
	case err != nil:
	case *kafka != "":
		err = b.fromKafka(ctx, *kafka, *from)
	case *rabbit != "":
		err = b.fromRabbitMQ(ctx, *rabbit, *from)
	default:
		err = errors.New("--kafka or --rabbitmq is required")
	}
	if err != nil && ctx.Err() == nil {
		log.Fatal(err)
	}
}

// billing knows how much each customer has ordered.
type billing struct {
	db *sql.DB
	in *inbox.Inbox
}

func openBilling(ctx context.Context, dsn string) (*billing, error) {
	db, err := sql.Open("pgx", dsn)
	if err != nil {
		return nil, err
	}
	if _, err := migrate.Up(ctx, db, migrate.Options{Dialect: outrider.Postgres, Set: migrate.Inbox}); err != nil {
		return nil, err
	}
	if _, err := db.ExecContext(ctx, `create table if not exists totals (customer text primary key, cents bigint not null)`); err != nil {
		return nil, err
	}
	in, err := inbox.NewWithConfig(inbox.Config{Dialect: outrider.Postgres})
	return &billing{db, in}, err
}

type order struct {
	Customer string
	Cents    int64
}

// handle counts an order, if it was not counted yet. Only when it returns nil may the broker
// forget the message.
func (b *billing) handle(ctx context.Context, id string, payload []byte) error {
	err := b.count(ctx, id, payload)
	if err != nil && ctx.Err() == nil {
		log.Printf("message %q failed and will be retried: %v", id, err)
	}
	return err
}

func (b *billing) count(ctx context.Context, id string, payload []byte) error {
	var o order
	if err := json.Unmarshal(payload, &o); err != nil || id == "" {
		log.Printf("skipping message %q, which has no ID or is not a valid order: %v", id, err)
		return nil
	}
	tx, err := b.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // nothing is left to be rolled back after the commit
	_, err = b.in.Once(ctx, tx, "billing", id, func() error {
		_, err := tx.ExecContext(ctx, `insert into totals values ($1, $2)
			on conflict (customer) do update set cents = totals.cents + excluded.cents`, o.Customer, o.Cents)
		return err
	})
	if err != nil {
		return err
	}
	return tx.Commit()
}

// pause is how long a message waits that could not be handled.
const pause = time.Second
