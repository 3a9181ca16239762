package rowstore

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// Config sets up a Store.
type Config struct {
	// Dialect is the database. Required.
	Dialect outrider.Dialect

	// Pool is for claims, commits and operator commands. Aside is for renewals and polling, which
	// must not wait for those; it keeps one connection for each relay, so it must have no limit. Both
	// must use READ COMMITTED, and Store.Close closes them. Required.
	Pool, Aside *sql.DB

	// TableSchema, if set, is the schema of a Table whose name has none. Default: the connection resolves the name.
	TableSchema string

	// Errors classifies the driver's errors. Required.
	Errors Errors

	// Inspect opens the Store only for operator commands: Join and Tasks are refused.
	Inspect bool

	// InspectSetup, if set, implies Inspect, and is for connections that keep no session
	// state. Every query then runs in a transaction that starts with these statements.
	InspectSetup string

	// Pooled reports that the pools lead to a pooler, so Capabilities has no LiveTakeOver.
	Pooled bool

	// Pipeline, if set, runs statements on a connection of Pool as one transaction, in one round
	// trip, and discards their results. args has the arguments of each statement. It must commit
	// only if all statements succeed, and leave no transaction open. Without it, and on SQLite,
	// each statement of a commit takes a round trip.
	Pipeline func(ctx context.Context, conn *sql.Conn, statements []string, args [][]any) error

	// Presence detects the end of a relay's process if the database cannot. Without it, other
	// relays wait for the leases to expire.
	Presence Presence

	// Moved returns an error if the pools no longer lead to the database that other relays use, as
	// when a SQLite file was replaced. The relay then stops renewing its leases. It may be nil.
	Moved func() error

	// Prefix begins the names of the delivery state tables. Default: outbox_row_, as in the
	// migration set "rows".
	Prefix string

	// Table maps the table that holds the events. Required.
	Table Table

	// BusyPoll is the interval of polls while events keep arriving. Default: 2 ms.
	BusyPoll time.Duration

	// IdlePoll is how far that interval grows as events become less frequent. Default: 50 ms.
	IdlePoll time.Duration

	// Logger receives warnings for operators. Default: none.
	Logger *slog.Logger
}

// Errors classifies the errors of a database driver.
type Errors interface {
	// Answered reports whether the server sent the error, so that the statement had no effect.
	Answered(error) bool
	// InTheWay reports whether a lock conflict ended the transaction, which can then be repeated.
	InTheWay(error) bool
	// Explain adds the usual fix as a hint (outrider.Hint).
	Explain(error) error
}

// ConnectionErrors is an optional extension of Errors.
type ConnectionErrors interface {
	// NeedsReconnect reports whether an error can persist on a connection although
	// a new connection would work, as "read-only" does after a failover.
	NeedsReconnect(error) bool
}

// Presence tracks the processes of relays, for a database that cannot see its connections.
type Presence interface {
	// Take shows that a relay is running, until release is called or its process ends.
	Take(relay int64) (release func(), err error)
	// Gone reports, once, that a relay has ended without leaving. It is false if the relay is
	// running or that is unknown.
	Gone(relay int64) bool
	// Forget is called after a relay has left.
	Forget(relay int64)
}

func (c Config) withDefaults() (Config, error) {
	if c.Pool == nil || c.Aside == nil || c.Errors == nil || sqldb.For(c.Dialect) == nil {
		return c, errors.New("rowstore: Config.Dialect, Pool, Aside and Errors are required")
	}
	if c.BusyPoll < 0 || c.IdlePoll < 0 {
		return c, errors.New("rowstore: Config.BusyPoll and IdlePoll cannot be negative")
	}
	c.Prefix = cmp.Or(c.Prefix, c.Table.prefix, mapping.AdoptedPrefix)
	c.BusyPoll = cmp.Or(c.BusyPoll, 2*time.Millisecond)
	c.IdlePoll = cmp.Or(c.IdlePoll, max(50*time.Millisecond, c.BusyPoll))
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c, nil
}
