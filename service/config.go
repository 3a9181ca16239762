package service

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// Config configures a Service. It requires a database, and a destination or a task handler. Each
// can be set in a field or in a configuration file.
type Config struct {
	// Database is a URL as for --db: postgres://user@host:5432/name, mysql://user@host:3306/name
	// or sqlite:path/to/file.db. It can have the parameters of a pgx pool, which are ignored, pgx's
	// keyword form, or the form of the MySQL driver, user@tcp(host:3306)/name, with tcp or unix.
	//
	// The file can configure this source, if it has no other and omits the address. The source's
	// default name is "db". Database is required unless the file has addresses.
	Database string

	// Schema is the PostgreSQL schema of Outrider's tables in Database, which the migrations
	// create. Default: the connection's search_path.
	Schema string

	// Table maps an existing table of Database, which is read instead of the native tables. It
	// serves either one destination or Tasks.
	Table *rowstore.Table

	// Retention is how long finished events and tasks stay in Database, at least 1 s. Pending and
	// FAILED ones are never deleted. Default: forever.
	Retention time.Duration

	// InboxRetention makes New create the table of package inbox in Database, and is how long its
	// entries stay, at least 1 s. A duplicate that arrives later is processed again. Default: no inbox.
	InboxRetention time.Duration

	// Drivers are the optional parts that the configuration needs, such as sqlite.Driver{} or
	// metrics.Driver{}; see Driver. If one is missing, the error of New names it.
	Drivers []Driver

	// Destinations receive the events. With several, New converts a MySQL outbox to the
	// stream layout, which requires the PROCESS privilege.
	Destinations []Destination

	// Tasks are the handlers, by task type; see task.Types. Tasks of other types wait for another worker.
	// A type's zero fields take their values from Worker.
	Tasks map[string]task.Type

	// Worker sets the limits for all Tasks.
	Worker Worker

	// WrapHandler is applied once to each handler of Tasks, for example to add logging or outriderotel.ContinueTrace.
	// Its result must pass on the context that it gets, or one derived from it. Default: none.
	WrapHandler func(task.Handler) task.Handler

	// AdminToken is a token with the admin role, for the console's sign-in page and for --server.
	// It needs at least 16 characters; see access.NewToken. Default: none.
	AdminToken string

	// Access adds other authentication methods, such as the application's own sign-in.
	Access access.Config

	// Prefix is the path at which Handler is mounted, such as "/outbox". It is not needed with
	// http.StripPrefix.
	Prefix string

	// File is the path of a configuration file as for outrider run. YAML is the content of one,
	// for example from go:embed. Set at most one of them. The file is read once. The service
	// listens only on the addresses that it contains as listen and admin.listen.
	File string
	YAML []byte

	// Outbox has the limits, the validator, the trace context and the payload type of
	// Service.Outbox. Its Dialect and Schema are those of the source. Table and Tasks must be empty.
	Outbox outrider.Config

	// SkipMigrations leaves the tables to outrider migrate up or the application's migration tool.
	// By default, New creates and upgrades them, which requires the owner's privileges. It omits
	// the migrations that would prevent a rollback or block inserts; see migrate.UpAtStartup.
	SkipMigrations bool

	// Logger receives the log records. Default: as the file's log block specifies, or else slog.Default().
	Logger *slog.Logger
}

// AnyTask is the key of Config.Tasks for a handler of all task types, such as those of an adopted
// table without a type. It must be the only key, and only its Do can be set.
const AnyTask = ""

// Worker sets the limits of Config.Tasks. A zero field takes its value from the file's worker of
// the same name, which must have no url, or else has the default.
type Worker struct {
	// Name identifies the worker in logs and commands. Default: "tasks".
	Name string

	// Concurrency is the number of tasks that this process runs at once. Default: 1.
	Concurrency int

	// SharedConcurrency is the number of tasks that run at once in all processes. Default: no limit.
	SharedConcurrency int

	// Prefetch is the number of claims that this process can hold beyond Concurrency. A crash also
	// uses an attempt of each; see task.Config. It cannot be combined with Every. Default: 0.
	Prefetch int

	// Every is a fixed delay after each task, in each concurrency slot. Default: none.
	Every time.Duration

	// Rate limits the tasks that start per second in this process, and SharedRate those that
	// start in all processes. Default: no limit.
	Rate, SharedRate float64

	// Cost limits what the tasks use together in all processes, such as tokens. Both of its fields
	// are required; see task.ReportCost. Default: no limit.
	Cost task.Cost

	// Timeout limits one attempt. Default: one hour; on an adopted table without ClaimedBy, just under StuckAfter.
	Timeout time.Duration

	// RetryDelay is the delay after a failed attempt. Default: 30 s.
	RetryDelay time.Duration

	// Backoff increases the delay after each failed attempt. If one of its fields is set, Base
	// defaults to RetryDelay, and Cap to one hour.
	Backoff task.Backoff

	// MaxAttempts is the number of attempts after which a task is marked FAILED. Default: 5.
	MaxAttempts int

	// Poll is the polling interval while no task is due. Default: 250 ms.
	Poll time.Duration

	// SLA is the longest time that a due task should wait. Status and the metrics report a breach. Default: 5 min.
	SLA time.Duration
}

const minTokenLength = 16

// parse combines the fields and the file.
func (c Config) parse() (*config.Config, error) {
	p, err := c.program()
	if err = cmp.Or(c.validate(), err); err != nil {
		return nil, fmt.Errorf("service: %w", err)
	}
	switch {
	case c.File != "":
		data, err := config.Read(c.File)
		if err != nil {
			return nil, err
		}
		return p.Parse(c.File, data)
	case len(c.YAML) > 0:
		return p.Parse("service.Config.YAML", c.YAML)
	}
	return p.Parse("service.Config", nil)
}

func (c Config) validate() error {
	hasFile := c.File != "" || len(c.YAML) > 0
	switch {
	case c.File != "" && len(c.YAML) > 0:
		return errors.New("Config.File and Config.YAML are both set; keep one of them")
	case c.Database == "" && !hasFile:
		return errors.New("Config.Database is empty; set it to a URL such as postgres://user@host:5432/name")
	case c.Database == "" && (c.Schema != "" || c.Table != nil || c.Retention != 0 || c.InboxRetention != 0):
		return errors.New("Config.Schema, Table, Retention and InboxRetention require Config.Database; for the file's sources, use their keys")
	case len(c.Destinations)+len(c.Tasks) == 0 && c.InboxRetention == 0 && !hasFile:
		return errors.New("Config.Destinations and Config.Tasks are both empty; to only enqueue, use outrider.New")
	case c.Retention != 0 && c.Retention < time.Second:
		return fmt.Errorf("Config.Retention is %v; expected at least 1s", c.Retention)
	case c.InboxRetention != 0 && c.InboxRetention < time.Second:
		return fmt.Errorf("Config.InboxRetention is %v; expected at least 1s", c.InboxRetention)
	case c.AdminToken != "" && len(strings.TrimSpace(c.AdminToken)) < minTokenLength:
		return fmt.Errorf("Config.AdminToken has fewer than %d characters; generate one with: outrider access token", minTokenLength)
	case c.Outbox.Schema != "" || c.Outbox.Table != "" || c.Outbox.Tasks != "":
		return errors.New("Config.Outbox.Schema, Table and Tasks must be empty, because the service reads the source's tables; see Config.Schema")
	case len(c.Tasks) == 0 && c.Worker != Worker{}:
		return errors.New("Config.Worker requires Config.Tasks")
	}
	return nil
}

func (c Config) program() (p config.Program, err error) {
	p = config.Program{Access: c.access(), Prefix: c.Prefix}
	if c.Database != "" {
		p.Source = &config.ProgramSource{URL: c.Database, Schema: c.Schema, Table: c.Table, Retention: c.Retention, InboxRetention: c.InboxRetention}
	}
	for i, d := range c.Destinations {
		dest, err := d.program(c.Logger)
		if err != nil {
			return p, fmt.Errorf("Config.Destinations[%d]: %w", i, err)
		}
		p.Destinations = append(p.Destinations, dest)
	}
	if len(c.Tasks) > 0 {
		p.Worker, err = c.worker()
	}
	return p, err
}

// access returns nil if the program has no authentication settings.
func (c Config) access() *access.Config {
	a := c.Access
	if c.AdminToken != "" {
		admin := access.Principal{Name: "admin", Role: access.Admin}
		a.Tokens = append(slices.Clone(a.Tokens), access.Credential{Principal: admin, Hash: access.HashToken(strings.TrimSpace(c.AdminToken))})
	}
	if reflect.ValueOf(a).IsZero() {
		return nil
	}
	return &a
}

func (c Config) worker() (*config.Worker, error) {
	limits := c.Worker
	w := &config.Worker{
		Name: cmp.Or(limits.Name, "tasks"), Handlers: config.TaskHandlers{}, Concurrency: limits.Concurrency, Prefetch: limits.Prefetch, Every: limits.Every,
		InstanceRate: config.Rate{PerSecond: limits.Rate}, Rate: config.Rate{PerSecond: limits.SharedRate}, Timeout: limits.Timeout,
		RetryDelay: limits.RetryDelay, MaxAttempts: limits.MaxAttempts, Poll: limits.Poll, SharedConcurrency: limits.SharedConcurrency,
	}
	if cost := limits.Cost; cost != (task.Cost{}) {
		w.Cost = &config.WorkerCost{Rate: config.CostRate{PerSecond: cost.Rate}, Estimate: config.Amount(cost.Estimate)}
	}
	if limits.SLA != 0 {
		w.SLA = &config.SLA{MaxAge: limits.SLA}
	}
	if b := limits.Backoff; b != (task.Backoff{}) {
		w.Backoff = &config.TaskBackoff{Base: b.Base, Cap: b.Cap}
	}
	types := maps.Clone(c.Tasks)
	for name, t := range c.Tasks {
		if failures := types[name+store.FailureSuffix]; t.OnFailed != nil && name != AnyTask {
			failures.Do = t.OnFailed
			types[name+store.FailureSuffix] = failures
		}
	}
	for _, name := range slices.Sorted(maps.Keys(types)) {
		t := types[name]
		if t.Do != nil && c.WrapHandler != nil {
			if t.Do = c.WrapHandler(t.Do); t.Do == nil {
				return nil, errors.New("Config.WrapHandler has returned nil")
			}
		}
		w.Handlers[name] = t.Do
		typed := config.TaskType{
			Name: name, Priority: t.Priority, Concurrency: t.Concurrency, Rate: config.Rate{PerSecond: t.SharedRate}, Timeout: t.Timeout, MaxAttempts: t.MaxAttempts,
			GroupConcurrency: t.GroupConcurrency, GroupRate: config.Rate{PerSecond: t.GroupRate}, SharedConcurrency: t.SharedConcurrency, OnFailed: t.OnFailed != nil,
		}
		if t.CostEstimate != nil {
			typed.Cost = &config.TypeCost{Estimate: config.Amount(*t.CostEstimate)}
		}
		switch {
		case t.Do == nil:
			return nil, fmt.Errorf("Config.Tasks[%q].Do is nil", name)
		case name != AnyTask:
			w.Types = append(w.Types, typed)
		case len(c.Tasks) > 1 || typed != config.TaskType{}:
			return nil, errors.New("Config.Tasks[AnyTask] must be the only entry and have only Do; set its limits in Config.Worker")
		}
	}
	return w, c.addSchedules(w)
}

func (c Config) newOutbox(src config.Source) (*outrider.Outbox, error) {
	schema, err := drivers.OwnSchema(src)
	if err != nil {
		return nil, err
	}
	c.Outbox.Dialect, c.Outbox.Schema = src.Dialect(), schema
	if src.Table != nil && src.Table != &rowstore.OutboxTasks {
		c.Outbox.AdoptedTable = src.Table.Name
	}
	return outrider.New(c.Outbox)
}
