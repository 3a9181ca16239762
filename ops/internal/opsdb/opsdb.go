// Package opsdb reads and writes the tables of the migration set "ops". All times
// come from the database's clock.
package opsdb

import (
	"database/sql"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
)

const (
	// MaxName is the longest job or owner name, in bytes.
	MaxName = 255
	// maxText is the longest stored error or reason, in bytes.
	maxText = 2000
	// timeout bounds a call, so that a lock or a dead connection cannot stall a job.
	timeout = 30 * time.Second
)

// DB is a database with the ops tables. Each field has the statements of one job.
type DB struct {
	*database
	Archives   Archives
	Audit      Audit
	Jobs       Jobs
	Inbox      Inbox
	Listeners  Listeners
	Operations Operations
	Items      Items
	Retention  Retention
	Pauses     Pauses
	Samples    Samples
}

// New wraps db without querying it.
func New(db *sql.DB, d outrider.Dialect) (*DB, error) {
	if fragments[d] == nil {
		return nil, fmt.Errorf("%s is not supported", d)
	}
	shared := &database{db: db, dialect: d}
	return &DB{
		database: shared, Archives: Archives{shared}, Audit: Audit{shared}, Jobs: Jobs{shared}, Inbox: Inbox{shared}, Listeners: Listeners{shared},
		Operations: Operations{shared}, Items: Items{shared}, Retention: Retention{shared}, Pauses: Pauses{shared}, Samples: Samples{shared},
	}, nil
}
