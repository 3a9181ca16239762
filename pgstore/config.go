package pgstore

import (
	"errors"
	"log/slog"
	"time"

	"github.com/outrider-dev/outrider/secret"
)

// Config configures a Store.
type Config struct {
	// DSN of the database or of a pooler. Required. Through a transaction pooler, relays keep no
	// session state: a takeover waits for the lease to expire, and Doorbell has no effect.
	DSN string

	// TransactionMode makes relays work as behind a transaction pooler. Without it, Open and
	// OpenTable test whether connections share server processes.
	TransactionMode bool

	// DSNSource, if set, provides the current DSN for each new connection. Only its user,
	// password and TLS settings are used, and only if it names the same server and database
	// as DSN. Certificate files are read for each connection even without a DSNSource.
	DSNSource secret.Source

	// Schema is the schema of Outrider's tables, case-sensitive and without quotes. It does not
	// apply to the name of an adopted table. Default: the connection's search_path.
	Schema string

	// Inspect opens the store only for operators, as store.Inspector, Operator,
	// Retirer and Rebaser; Join is refused.
	Inspect bool

	// MaxConns limits the connections for claims, commits, polls and operators. There is one more for
	// renewals, one for each relay's lock, and one for the doorbell. 0: 6.
	MaxConns int

	// BusyPoll is the shortest interval between polls for new events. The interval
	// grows as events become less frequent. 0: 2 ms.
	BusyPoll time.Duration
	// IdlePoll is the longest interval. 0: 25 ms.
	IdlePoll time.Duration

	// Doorbell listens for the trigger that `outrider migrate doorbell on`
	// makes, and polls only as a safety net while idle.
	Doorbell bool

	// PartitionSize is how many ids a partition holds. 0: 10,000,000.
	PartitionSize int64

	// JournalRetention is how long the records of settled batches are kept. 0: 7 days.
	JournalRetention time.Duration

	// Logger receives messages for operators. nil: slog.Default().
	Logger *slog.Logger
}

func (c Config) withDefaults() Config {
	if c.MaxConns == 0 {
		c.MaxConns = 6
	}
	if c.BusyPoll == 0 {
		c.BusyPoll = 2 * time.Millisecond
	}
	if c.IdlePoll == 0 {
		c.IdlePoll = 25 * time.Millisecond
	}
	if c.PartitionSize == 0 {
		c.PartitionSize = 10_000_000
	}
	if c.JournalRetention == 0 {
		c.JournalRetention = 7 * 24 * time.Hour
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	return c
}

func (c Config) validate() error {
	switch {
	case c.DSN == "":
		return errors.New("pgstore: Config.DSN is empty")
	case c.MaxConns < 0, c.BusyPoll < 0, c.IdlePoll < 0, c.PartitionSize < 0:
		return errors.New("pgstore: Config.MaxConns, BusyPoll, IdlePoll and PartitionSize cannot be negative")
	case c.MaxConns == 1:
		return errors.New("pgstore: Config.MaxConns is 1; at least 2 are required because claims and commits run concurrently")
	}
	return c.checkSchema()
}
