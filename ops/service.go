package ops

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// ServiceConfig describes one table of events or tasks.
type ServiceConfig struct {
	// Store is the table's store. The caller closes it. Required.
	Store store.SQLStore

	// DB connects to the store's database, with the same search path. On SQLite,
	// set a busy timeout. The caller closes it. Required.
	DB *sql.DB

	// Dialect of the database. Required.
	Dialect outrider.Dialect

	// Table identifies the table in the ops tables, and must be the same in all
	// processes. Default: "outbox_events", or "outbox_tasks" if Tasks is set.
	Table string

	// Tasks reports that the table contains tasks.
	Tasks bool

	// Workers names the table's workers that can be paused individually.
	Workers []string

	// Retention is the policy of the table's Cleaner, which the Service only reports.
	// nil: unknown. The zero Policy means that nothing is deleted.
	Retention *Policy

	// Cleanup describes the cleanup of all tables of the source. nil: unknown, so the source is
	// assumed to have every table that is cleaned in the database.
	Cleanup *SourceCleanup

	// Inbox is how long the consumers' inbox remembers an event. 0: forever, or unknown.
	Inbox time.Duration

	// ArchiveCatalog lists the table's archives. nil: there are none.
	ArchiveCatalog ArchiveCatalog

	// Doctor adds destinations and checks to Diagnose and TestPublish.
	Doctor DoctorConfig

	// Redact removes secrets from findings and cleanup errors. Default: no change.
	Redact func(string) string

	// Source is the display name of the database. Default: "default".
	Source string

	// SLAs limit the age of undelivered events. A destination without any has those
	// that its relays recorded last, or DefaultMaxAge. Those of tasks are combined with the
	// SLAs that running workers have recorded for other types.
	SLAs []SLA

	// Matches has the relay.Destination.Match of each destination that has one. A preview
	// omits the events that it would filter out. It does not affect the reported states.
	Matches map[string]func(*outrider.Record) bool

	// Settings describes the configured destinations or workers. Those that running processes
	// report take precedence.
	Settings []DeliverySettings

	// Policy governs bulk operations, and is stored in the database. If it is nil,
	// the stored policy applies. See Operations.OperationPolicy.
	Policy *OperationPolicy

	// NewValidator is called for each preview that sets Validate. nil: such previews are refused.
	NewValidator func() (ValidateFunc, error)

	// Archive, if set, permits the replay of archived events.
	Archive ArchiveReader

	// MissingInsertPrivilege, if set, describes the privilege that DB's role lacks to replay
	// archived events, or returns "". A preview reports it.
	MissingInsertPrivilege func(context.Context) (string, error)

	// Logger receives the errors of background work. Default: slog.Default().
	Logger *slog.Logger

	// withDefaults derives these from Store.
	store    store.SQLStore // a maskedStore
	optional optionalInterfaces
}

// Service is everything that an operator can do with one table. The command line
// and the admin API both use it. It is safe for concurrent use.
type Service struct {
	*Queries

	*Doctor

	*Retention

	*Operations

	*AuditLog

	*Monitor

	*Pauses

	cfg ServiceConfig
}

// NewService returns a Service. It does not query the database. Queries work
// without the tables of migrate.Ops; changes require them.
func NewService(c ServiceConfig) (*Service, error) {
	if c.Store == nil || c.DB == nil {
		return nil, errors.New("ops: ServiceConfig.Store and DB are required")
	}
	db, err := opsdb.New(c.DB, c.Dialect)
	if err != nil {
		return nil, fmt.Errorf("ops: ServiceConfig.Dialect: %w", err)
	}
	c = c.withDefaults()
	if c.Policy != nil {
		if err := c.Policy.Validate(); err != nil {
			return nil, fmt.Errorf("ops: ServiceConfig.Policy: %w", err)
		}
	}

	s := &Service{cfg: c, Retention: &Retention{cfg: c, db: db}}
	s.Doctor = &Doctor{cfg: c, service: s}
	s.Queries = &Queries{cfg: c, db: db, service: s}

	s.AuditLog = &AuditLog{cfg: c, db: db}

	s.Operations = &Operations{cfg: c, db: db, queries: s.Queries, audit: s.AuditLog}
	s.Monitor = &Monitor{cfg: c, db: db, audit: s.AuditLog}
	s.Pauses = &Pauses{cfg: c, db: db, queries: s.Queries, audit: s.AuditLog}
	if s.slas, err = indexSLAs(c.SLAs, c.Tasks); err != nil {
		return nil, err
	}
	return s, nil
}

func (c ServiceConfig) withDefaults() ServiceConfig {
	if c.Tasks {
		c.Table = cmp.Or(c.Table, "outbox_tasks")
	}
	c.Table = cmp.Or(c.Table, "outbox_events")
	c.Source = cmp.Or(c.Source, "default")
	c.Logger = cmp.Or(c.Logger, slog.Default())
	if c.Redact == nil {
		c.Redact = func(text string) string { return text }
	}
	db, _ := opsdb.New(c.DB, c.Dialect) // NewService reports the error
	c.store, c.optional = &maskedStore{c.Store, db, c.Table}, optionalInterfacesOf(c.Store)
	if c.Tasks {
		c.optional.batchOperator, _ = c.Store.(store.BatchOperator)
	}
	return c
}

// mapped reports whether the table is an adopted one or a task table.
func (c ServiceConfig) mapped() bool { return c.Tasks || c.Store.Capabilities().Mapped }

// Config returns the configuration, with defaults filled in.
func (s *Service) Config() ServiceConfig { return s.cfg }

// Actor identifies who requests a change.
type Actor struct {
	// Name is the principal. An approver's name must differ from the requester's.
	Name string `json:"name"`
	// Origin is where the request came from, such as a host or client address.
	Origin string `json:"origin,omitempty"`
}

// Kinds of errors of a Service, for errors.Is. Most carry a hint (outrider.Hint).
var (
	ErrInvalid     = errors.New("invalid request")
	ErrNotFound    = errors.New("not found")
	ErrRefused     = errors.New("refused by policy")
	ErrConflict    = errors.New("conflicts with the current state")
	ErrNoOpsTables = errors.New("the ops tables are missing or out of date")
)

// kindError matches one of the kinds of errors without repeating its text.
type kindError struct{ kind, err error }

func (e kindError) Error() string   { return e.err.Error() }
func (e kindError) Unwrap() []error { return []error{e.kind, e.err} }

// errorf is fmt.Errorf for an error of the given kind.
func errorf(kind error, format string, args ...any) error {
	return kindError{kind, fmt.Errorf(format, args...)}
}
