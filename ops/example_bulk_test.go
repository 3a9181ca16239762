package ops_test

import (
	"context"
	"database/sql"
	"log"
	"os"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/pgstore"
)

// This redrives the order events that timed out. A relay must be running. A service
// would instead call Runner.Run in the background, beside its relay.
func ExampleRunner_RunOperation() {
	ctx, dsn := context.Background(), os.Getenv("DATABASE_URL")
	check := func(err error) {
		if err != nil {
			log.Fatalln(err, outrider.Hint(err))
		}
	}
	db, err := sql.Open("pgx", dsn)
	check(err)
	defer db.Close()
	events, err := pgstore.Open(ctx, pgstore.Config{DSN: dsn})
	check(err)
	defer events.Close()
	service, err := ops.NewService(ops.ServiceConfig{Store: events, DB: db, Dialect: outrider.Postgres})
	check(err)

	actor := ops.Actor{Name: "oncall"}
	preview, err := service.Preview(ctx, actor, ops.PreviewRequest{Verb: ops.VerbRedrive, Where: "type:Order* error:timeout"})
	check(err)
	if preview.Events == 0 {
		return
	}
	op, err := service.StartOperation(ctx, actor, ops.StartRequest{Token: preview.Token, Reason: "broker outage", Rate: 50})
	check(err)

	runner, err := ops.NewRunner(service, ops.RunnerConfig{})
	check(err)
	op, err = runner.RunOperation(ctx, op.ID)
	check(err)
	log.Printf("%s: %d of %d events delivered", op.State, op.Progress.Succeeded, op.Events)
}
