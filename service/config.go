package service

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/rowstore"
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
	// serves either one destination or task handlers.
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

	// Worker sets the limits for all Tasks. Together they are the short form of Workers with one element.
	Worker Worker

	// Workers run task types independently of each other, each with its own slots, limits, retries,
	// SLA and pause. They share the connections and the console. Their names must differ, and a type
	// can belong to only one of them. Workers cannot be combined with Tasks or Worker.
	Workers []Worker

	// WrapHandler is applied once to each task handler, for example to add logging or outriderotel.ContinueTrace.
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
	case len(c.Destinations)+len(c.Tasks)+len(c.Workers) == 0 && c.InboxRetention == 0 && !hasFile:
		return errors.New("Config.Destinations and Config.Tasks are both empty; to only enqueue, use outrider.New")
	case c.Retention != 0 && c.Retention < time.Second:
		return fmt.Errorf("Config.Retention is %v; expected at least 1s", c.Retention)
	case c.InboxRetention != 0 && c.InboxRetention < time.Second:
		return fmt.Errorf("Config.InboxRetention is %v; expected at least 1s", c.InboxRetention)
	case c.AdminToken != "" && len(strings.TrimSpace(c.AdminToken)) < minTokenLength:
		return fmt.Errorf("Config.AdminToken has fewer than %d characters; generate one with: outrider access token", minTokenLength)
	case c.Outbox.Schema != "" || c.Outbox.Table != "" || c.Outbox.Tasks != "":
		return errors.New("Config.Outbox.Schema, Table and Tasks must be empty, because the service reads the source's tables; see Config.Schema")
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
	p.Workers, err = c.workers()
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
