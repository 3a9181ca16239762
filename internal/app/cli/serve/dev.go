package serve

import (
	"context"
	"errors"
	"os"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/store"
)

// Dev is the command dev.
type Dev struct {
	DB      string `name:"db" env:"OUTRIDER_DB" required:"" placeholder:"DSN" help:"Database address: postgres://user@host:5432/name, mysql://user@host:3306/name or sqlite:path/to/file.db."`
	To      string `name:"to" placeholder:"URL" help:"Destination: kafka://host:9092/topic, amqp://host:5672/exchange/routing-key, nats://host:4222/subject, redis://host:6379/stream, sqs://region/queue, sns://region/account/topic, an SQS or SNS ARN, pubsub://project/topic?region=us-east1, https://host/path, log: (standard output) or log:FILE. The target can contain event fields, as in {aggregate_type}-events. Topics, queues, exchanges and NATS streams must already exist; Redis streams are created."`
	TaskURL string `name:"task-url" placeholder:"URL" help:"Endpoint of the application that runs tasks, instead of --to or in addition. Requests are signed with WEBHOOK_SECRET."`
	selection.SchemaFlag
}

func (c *Dev) Selection() selection.Flags { return selection.Flags{DB: c.DB, SchemaFlag: c.SchemaFlag} }

func (c *Dev) Help() string {
	return "Creates the outbox tables if they are missing, then delivers existing and new events until you press Ctrl-C. " +
		"Exits with an error if the database or the destination is unreachable at startup.\n\n" +
		"Progress is stored under the destination name dev, so the next run resumes from there, even with a different --to. " +
		"To start again from the first event on PostgreSQL or SQLite, run outrider retire dev.\n\n" +
		"Logs go to standard error. " +
		"With --to log: each event is written to standard output as one line of JSON.\n\n" +
		"Use a development database. In MySQL's row layout, dev marks events as published, so no other destination receives them.\n\n" +
		"Example: outrider dev --db sqlite:shop.db --to log:"
}

func (c *Dev) Run(t *selection.Table) (*output.Result, error) {
	if c.To == "" && c.TaskURL == "" {
		return nil, command.Usagef("missing flags: --to=URL or --task-url=URL")
	}
	cfg, err := alldrivers.Link(config.AdhocInSchema(c.DB, c.Schema, c.To))
	if err == nil && c.TaskURL != "" {
		err = cfg.AddWorker(c.TaskURL, os.Getenv("WEBHOOK_SECRET"))
	}
	if err != nil {
		return nil, command.AsUsage(err)
	}
	arguments := t.Redact // it also knows --task-url
	t.Redact = func(s string) string { return cfg.Redact(arguments(s)) }
	t.HintFlags = t.Args()
	if err := c.prepare(t, cfg.Sources[0], migrate.Stream); err != nil {
		return nil, err
	}
	if c.TaskURL != "" {
		if err := c.prepare(t, cfg.Sources[0], migrate.Tasks); err != nil {
			return nil, err
		}
		t.Say("tasks of %s -> %s", config.RedactDSN(c.DB), c.TaskURL)
		if len(cfg.Workers[0].HTTP.Secrets) == 0 {
			t.Say("requests are not signed; the clients' endpoints need their secret in WEBHOOK_SECRET")
		}
	}
	if c.To != "" {
		t.Say("%s -> %s", config.RedactDSN(c.DB), cfg.Destinations[0].Address())
		if err := c.TellBefore(t, cfg); err != nil {
			return nil, err
		}
	}
	return nil, runDaemon(t, cfg, nil, c.TaskURL == "", "outrider status"+t.Args()) // the application can start later
}

// prepare creates a set of tables if it is missing.
func (c *Dev) prepare(t *selection.Table, src config.Source, set migrate.Set) error {
	db, dialect, err := drivers.OpenDB(src)
	if err != nil {
		return err
	}
	defer db.Close() // the migration has told
	o := migrate.Options{Dialect: dialect, Schema: c.Schema, Set: set}
	err = migrate.Check(t.Ctx, db, o)
	if !errors.Is(err, migrate.ErrMissing) {
		return drivers.Explain(err)
	}
	missing, flag := "outbox", ""
	if set == migrate.Tasks {
		missing, flag = "task queue", " --set tasks"
	}
	t.Say("%s has no %s yet: creating the tables (to see the SQL: outrider migrate sql --dialect %s%s%s)",
		config.RedactDSN(c.DB), missing, dialect, flag, c.SchemaOption())
	_, err = migrate.Up(t.Ctx, db, o)
	return drivers.Explain(err)
}

// TellBefore says that there are events which dev will not send: those that an
// earlier run had, perhaps on their way to another --to, and those that failed.
func (c *Dev) TellBefore(t *selection.Table, cfg *config.Config) error {
	return t.WithInspector(cfg.Sources[0], func(i store.Inspector) error {
		ctx, cancel := context.WithTimeout(t.Ctx, selection.OpenTimeout)
		defer cancel()
		st, err := i.Status(ctx)
		if err != nil {
			return err
		}
		for _, d := range st.Destinations {
			if d.Name != cfg.Destinations[0].Name {
				continue
			}
			resendHint := ""
			if _, ok := i.(store.Retirer); ok { // rows that carry their state say for good what was sent
				resendHint = "; to resend all events, stop this command and run: outrider retire " + d.Name + t.Args()
			}
			t.Say("resuming from the previous run, even if --to has changed%s", resendHint)
			if d.Failed.N > 0 {
				t.Say("FAILED events from previous runs: %s. They block their keys until you retry or skip them, even if --to has changed; see: outrider list --state failed%s", output.Count(d.Failed), t.Args())
			}
		}
		return nil
	})
}
