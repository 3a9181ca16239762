package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/outrider-dev/outrider/internal/buildinfo"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/daemon"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/store"
)

type runCmd struct {
	File string `name:"config" short:"c" env:"OUTRIDER_CONFIG" required:"" placeholder:"FILE" help:"Configuration file. See docs/reference/configuration.md."`

	Strict bool `name:"strict" help:"Exit with an error if a destination is unavailable at startup. By default the relay logs a warning and keeps retrying."`

	Watch bool `name:"watch" help:"Reload the configuration file when it changes. An invalid file is logged and ignored."`

	// For whoever starts it as a child, so that it does not stay behind.
	UntilEOF bool `name:"until-eof" hidden:"" help:"Stop at the end of standard input."`
}

func (c *runCmd) Selection() selection { return selection{File: c.File} }

func (c *runCmd) Help() string {
	return "SIGTERM, SIGHUP or Ctrl-C starts a graceful shutdown: the relay stops claiming events and waits up to relay.soft_timeout for in-flight deliveries. " +
		"A second signal cancels them immediately. " +
		"No events are lost in either case."
}

func (c *runCmd) Run(t *selectedTable) (*result, error) {
	from := &configFile{path: c.File}
	if c.Watch {
		from.watcher = newFileWatcher(c.File)
	}
	cfg, err := config.Load(c.File)
	if err != nil {
		return nil, err
	}
	t.redact = cfg.Redact
	// Whoever reads the log or a log destination may go away: that is one
	// destination less, or none to be told, and no reason to end.
	signal.Ignore(syscall.SIGPIPE)
	if c.UntilEOF {
		ctx, stop := context.WithCancel(t.ctx)
		defer stop()
		t.ctx = ctx
		go func() {
			_, _ = io.Copy(io.Discard, t.in) // the end is all that counts
			stop()
		}()
	}
	if t.config = cfg; len(cfg.Sources) == 1 {
		t.hintFlags = t.args()
	}
	err = runDaemon(t, cfg, from, c.Strict, "outrider status"+t.args())
	if failed, ok := errors.AsType[*daemon.SourceError](err); ok && t.hintFlags == "" {
		t.hintFlags = t.of(failed.Source, true).hintFlags
	}
	return nil, err
}

// oneSignal is within which time several signals are one: timeout(1) and others
// send theirs to the process and to its group.
const oneSignal = 250 * time.Millisecond

// runDaemon runs a daemon until a signal or the end of the context. from is nil if
// the configuration has no file.
func runDaemon(t *selectedTable, cfg *config.Config, from *configFile, strict bool, next string) error {
	log := t.logger(cfg.Log)
	ctx, stop := context.WithCancel(t.ctx)
	defer stop()
	signals := make(chan os.Signal, 2)
	stops := []os.Signal{os.Interrupt, syscall.SIGTERM}
	for _, s := range []os.Signal{syscall.SIGHUP, syscall.SIGPIPE} {
		if !signal.Ignored(s) { // as by nohup, and by run
			stops = append(stops, s)
		}
	}
	signal.Notify(signals, stops...)
	defer signal.Stop(signals)
	cut := make(chan struct{})
	over := make(chan struct{})
	defer close(over)
	go func() {
		var first time.Time
		for {
			select {
			case s := <-signals:
				switch {
				case first.IsZero():
					first = time.Now()
					log.Info("stopping; send a second signal to cancel in-flight deliveries", "signal", s.String())
					stop()
				case time.Since(first) >= oneSignal:
					log.Warn("canceling in-flight deliveries", "signal", s.String())
					close(cut)
					return
				}
			case <-over:
				return
			}
		}
	}()
	options := daemon.Options{Config: cfg, Logger: log, Stdout: t.out, Version: buildinfo.Version(), Next: next, Strict: strict}
	d, err := daemon.NewSupervisor(ctx, options, from.loader(t, options))
	if err != nil {
		if ctx.Err() != nil && t.ctx.Err() == nil {
			log.Info("stopped while starting")
			return nil // as asked
		}
		return err
	}
	go func() {
		select {
		case <-cut:
			d.Cut()
		case <-over:
		}
	}()
	if from != nil && from.watcher != nil {
		go from.watcher.run(ctx, func() { _ = d.Reload(ctx) }) // Reload logs its errors
	}
	return d.Run(ctx)
}

type devCmd struct {
	DB      string `name:"db" env:"OUTRIDER_DB" required:"" placeholder:"DSN" help:"Database address: postgres://user@host:5432/name, mysql://user@host:3306/name or sqlite:path/to/file.db."`
	To      string `name:"to" placeholder:"URL" help:"Destination: kafka://host:9092/topic, amqp://host:5672/exchange/routing-key, nats://host:4222/subject, redis://host:6379/stream, sqs://region/queue, sns://region/account/topic, an SQS or SNS ARN, pubsub://project/topic?region=us-east1, https://host/path, log: (standard output) or log:FILE. The target can contain event fields, as in {aggregate_type}-events. Topics, queues, exchanges and NATS streams must already exist; Redis streams are created."`
	TaskURL string `name:"task-url" placeholder:"URL" help:"Endpoint of the application that runs tasks, instead of --to or in addition. Requests are signed with WEBHOOK_SECRET."`
	schemaFlag
}

func (c *devCmd) Selection() selection { return selection{DB: c.DB, schemaFlag: c.schemaFlag} }

func (c *devCmd) Help() string {
	return "Creates the outbox tables if they are missing, then delivers existing and new events until you press Ctrl-C. " +
		"Exits with an error if the database or the destination is unreachable at startup.\n\n" +
		"Progress is stored under the destination name dev, so the next run resumes from there, even with a different --to. " +
		"To start again from the first event on PostgreSQL or SQLite, run outrider retire dev.\n\n" +
		"Logs go to standard error. " +
		"With --to log: each event is written to standard output as one line of JSON.\n\n" +
		"Use a development database. In MySQL's row layout, dev marks events as published, so no other destination receives them.\n\n" +
		"Example: outrider dev --db sqlite:shop.db --to log:"
}

func (c *devCmd) Run(t *selectedTable) (*result, error) {
	if c.To == "" && c.TaskURL == "" {
		return nil, usagef("missing flags: --to=URL or --task-url=URL")
	}
	cfg, err := config.AdhocInSchema(c.DB, c.Schema, c.To)
	if err == nil && c.TaskURL != "" {
		err = cfg.AddWorker(c.TaskURL, os.Getenv("WEBHOOK_SECRET"))
	}
	if err != nil {
		return nil, usageOf(err)
	}
	t.redact = cfg.Redact
	t.hintFlags = t.args()
	if err := c.prepare(t, cfg.Sources[0], migrate.Stream); err != nil {
		return nil, err
	}
	if c.TaskURL != "" {
		if err := c.prepare(t, cfg.Sources[0], migrate.Tasks); err != nil {
			return nil, err
		}
		t.say("tasks of %s -> %s", config.RedactDSN(c.DB), c.TaskURL)
		if len(cfg.Workers[0].HTTP.Secrets) == 0 {
			t.say("requests are not signed; the clients' endpoints need their secret in WEBHOOK_SECRET")
		}
	}
	if c.To != "" {
		t.say("%s -> %s", config.RedactDSN(c.DB), cfg.Destinations[0].Address())
		if err := c.tellBefore(t, cfg); err != nil {
			return nil, err
		}
	}
	return nil, runDaemon(t, cfg, nil, c.TaskURL == "", "outrider status"+t.args()) // the application can start later
}

// prepare creates a set of tables if it is missing.
func (c *devCmd) prepare(t *selectedTable, src config.Source, set migrate.Set) error {
	db, dialect, err := drivers.OpenDB(src)
	if err != nil {
		return err
	}
	defer db.Close() // the migration has told
	o := migrate.Options{Dialect: dialect, Schema: c.Schema, Set: set}
	err = migrate.Check(t.ctx, db, o)
	if !errors.Is(err, migrate.ErrMissing) {
		return drivers.Explain(err)
	}
	missing, flag := "outbox", ""
	if set == migrate.Tasks {
		missing, flag = "task queue", " --set tasks"
	}
	t.say("%s has no %s yet: creating the tables (to see the SQL: outrider migrate sql --dialect %s%s%s)",
		config.RedactDSN(c.DB), missing, dialect, flag, c.schemaOption())
	_, err = migrate.Up(t.ctx, db, o)
	return drivers.Explain(err)
}

// tellBefore says that there are events which dev will not send: those that an
// earlier run had, perhaps on their way to another --to, and those that failed.
func (c *devCmd) tellBefore(t *selectedTable, cfg *config.Config) error {
	return t.withInspector(cfg.Sources[0], func(i store.Inspector) error {
		ctx, cancel := context.WithTimeout(t.ctx, openTimeout)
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
				resendHint = "; to resend all events, stop this command and run: outrider retire " + d.Name + t.args()
			}
			t.say("resuming from the previous run, even if --to has changed%s", resendHint)
			if d.Failed.N > 0 {
				t.say("FAILED events from previous runs: %s. They block their keys until you retry or skip them, even if --to has changed; see: outrider list --state failed%s", count(d.Failed), t.args())
			}
		}
		return nil
	})
}
