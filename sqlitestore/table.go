package sqlitestore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
)

// OpenTable opens an outbox in a table that somebody else has made, beside which there
// are the tables of the set migrate.Rows. Of cfg it uses Path, MaxReaders, BusyTimeout,
// BusyPoll, IdlePoll and Logger.
func OpenTable(ctx context.Context, cfg Config, t rowstore.Table) (*rowstore.Store, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	file, err := statFile(cfg.Path)
	if err != nil {
		return nil, err
	}
	db := &database{cfg: cfg, file: file}
	dsn, err := db.dsn()
	if err != nil {
		return nil, err
	}
	dsn, _, _ = strings.Cut(dsn, "?") // here SQLite itself waits for other writers
	dsn += fmt.Sprintf("?mode=rw&_pragma=busy_timeout(%d)", cfg.BusyTimeout.Milliseconds())
	open := func(conns int) *sql.DB { // 0: without a bound
		// Transactions begin as writers: one that reads first and writes later fails at once
		// when somebody else has written in between.
		p, _ := sql.Open("sqlite", dsn+"&_txlock=immediate&_pragma=synchronous(full)") // a driver that is linked in
		p.SetMaxOpenConns(conns)
		p.SetMaxIdleConns(max(2, conns))
		return p
	}
	pool, aside := open(cfg.MaxReaders), open(0)
	var s *rowstore.Store
	if err = prepare(ctx, pool, cfg); err == nil {
		err = migrate.Check(ctx, pool, migrate.Options{Dialect: outrider.SQLite, Set: migrate.Set(t.Set())})
	}
	if err == nil {
		var p rowstore.Presence
		if locks := (lockFiles{cfg.Path}); locks.work() {
			p = presence{locks}
		}
		s, err = rowstore.Open(ctx, rowstore.Config{Presence: p, Moved: db.sameFile, Dialect: outrider.SQLite, Pool: pool, Aside: aside, Errors: fileErrors{}, Table: t,
			BusyPoll: cfg.BusyPoll, IdlePoll: cfg.IdlePoll, Logger: cfg.Logger})
	}
	if err != nil {
		return nil, errors.Join(explain(fmt.Errorf("sqlitestore: %w", err)), pool.Close(), aside.Close())
	}
	return s, nil
}

// fileErrors implements rowstore.Errors.
type fileErrors struct{}

func (fileErrors) Answered(err error) bool { return code(err) != 0 }

func (fileErrors) InTheWay(err error) bool { return isBusy(err) }

func (fileErrors) Explain(err error) error { return explain(err) }
