// Package inbox lets a consumer apply each event once, although brokers deliver some of
// them again: what was handled is noted in the transaction that does the work, so both
// are kept or neither.
//
// It is for the side that receives, and needs nothing of Outrider's there but a table, which
// `outrider migrate up --set inbox` makes in the consumer's own database. Only what is
// written through the transaction happens once. A call to somewhere else may happen again:
// hand the event's id over with it, as a key by which the other side recognises it.
package inbox

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/outrider-dev/outrider"
)

// ErrRetry says that another transaction was in the way: mostly one with the same event, or
// a deadlock with it. Roll back, and handle the message again; brokers do so if it is not
// acknowledged.
var ErrRetry = errors.New("conflict with a concurrent transaction")

// Inbox knows what was handled. It holds no connection, and may be used by many goroutines.
type Inbox struct {
	config Config
	table  string // as it appears in SQL

	mu      sync.Mutex
	dropped map[string]uint64
}

// NewWithConfig returns an Inbox. Only Config.Dialect is required.
func NewWithConfig(c Config) (*Inbox, error) {
	if insert[c.Dialect] == "" {
		return nil, outrider.WithHint(fmt.Errorf("inbox: dialect %s is not supported", c.Dialect), "use outrider.Postgres, outrider.MySQL or outrider.SQLite")
	}
	table, err := c.table()
	if err != nil {
		return nil, err
	}
	return &Inbox{config: c, table: table, dropped: map[string]uint64{}}, nil
}

// qualified returns a statement with the table in the configured schema.
func (i *Inbox) qualified(statement string) string {
	return strings.ReplaceAll(statement, tableName, i.table)
}

// longest is how many characters a consumer's name and an event's id may have.
const longest = 255

// Once calls work, unless the consumer has handled the event. It notes that it has with tx,
// which has to be the transaction that work writes with: commit it, and then acknowledge the
// message. repeated says that the event was handled before, and work was not called: commit
// or roll back, and acknowledge it all the same. A pool is refused with outrider.ErrNoTransaction.
//
// consumer names what is done with the event, so that several may each handle it once. Of an
// event that Outrider sends, the id is in the header id (of a webhook in webhook-id); any text that
// stays the same when the message comes again will do. Both have at most 255 characters.
//
// Of several copies that come at once one is handled. The others wait for it to commit, or for
// it to roll back, and then one of them is handled, while others may get ErrRetry. An error of
// work's is returned as it is, and the event counts as not handled, even if tx is committed.
// If Galera has aborted tx meanwhile, the error also matches ErrRetry.
func (i *Inbox) Once(ctx context.Context, tx outrider.Execer, consumer, eventID string, work func() error) (repeated bool, err error) {
	if err := check(tx, consumer, eventID); err != nil {
		return false, err
	}
	if err := outrider.CheckTransaction(tx); err != nil {
		return false, fmt.Errorf("inbox: Once: %w", err)
	}
	isNew, err := i.note(ctx, tx, consumer, eventID)
	switch {
	case err != nil:
		return false, i.explain(fmt.Errorf("inbox: record event %s for %s: %w", eventID, consumer, err))
	case !isNew:
		i.mu.Lock()
		i.dropped[consumer]++
		i.mu.Unlock()
		return true, nil
	}
	if err := work(); err != nil {
		// After a deadlock, MySQL has rolled back and tx runs in autocommit mode. The record
		// that Forget would delete can then only be that of another transaction.
		if deadlock.MatchString(err.Error()) {
			return false, err
		}
		// ctx may be what work has failed by. In a transaction that is broken this fails, and
		// nothing of it can be committed.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		// Galera reports a conflict only to the next statement. A later COMMIT succeeds, and commits nothing.
		if lost := i.Forget(ctx, tx, consumer, eventID); lost != nil && deadlock.MatchString(lost.Error()) {
			return false, fmt.Errorf("%w; %w", err, lost)
		}
		return false, err
	}
	return false, nil
}

// check refuses what would be taken for something else.
func check(tx outrider.Execer, consumer, eventID string) error {
	if v := reflect.ValueOf(tx); !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		return errors.New("inbox: the transaction is nil")
	}
	for _, x := range [][2]string{{"consumer", consumer}, {"event id", eventID}} {
		switch what, text := x[0], x[1]; {
		case text == "":
			return fmt.Errorf("inbox: the %s is empty", what)
		case utf8.RuneCountInString(text) > longest:
			return fmt.Errorf("inbox: the %s has more than %d characters: it begins with %.40q", what, longest, text)
		case !utf8.ValidString(text), strings.ContainsRune(text, 0):
			return fmt.Errorf("inbox: the %s contains invalid UTF-8 or a NUL character: %.40q", what, text)
		case strings.HasSuffix(text, " "): // MySQL compares without them
			return fmt.Errorf("inbox: the %s ends with a space: %q", what, text)
		}
	}
	return nil
}

// insert is how a consumer finds out whether it has handled an event.
var insert = map[outrider.Dialect]string{
	outrider.Postgres: `insert into inbox_events (consumer, event_id) values ($1, $2) on conflict do nothing`,
	outrider.SQLite:   `insert into inbox_events (consumer, event_id) values (?, ?) on conflict do nothing`,
	outrider.MySQL:    `insert into inbox_events (consumer, event_id) values (?, ?)`,
}

// SQL is that statement, for consumers in other languages: consumer, event id. It comes first in
// the transaction of the work. No row added, or on MySQL error 1062, says that the event was
// handled. It is "" for an unknown dialect.
func SQL(d outrider.Dialect) string { return insert[d] }

// note reports whether the event is new.
func (i *Inbox) note(ctx context.Context, tx outrider.Execer, consumer, eventID string) (bool, error) {
	res, err := tx.ExecContext(ctx, i.qualified(insert[i.config.Dialect]), consumer, eventID)
	if i.config.Dialect == outrider.MySQL && err != nil && duplicate.MatchString(err.Error()) {
		return false, nil // which breaks no transaction there
	}
	if err != nil {
		return false, err
	}
	n, err := res.RowsAffected()
	return n > 0, err
}

// Forget lets events be handled once more, as a replay that is meant needs it. Given a
// transaction, they are forgotten when it commits.
func (i *Inbox) Forget(ctx context.Context, tx outrider.Execer, consumer string, eventIDs ...string) error {
	q := `delete from inbox_events where consumer = ? and event_id = ?`
	if i.config.Dialect == outrider.Postgres {
		q = `delete from inbox_events where consumer = $1 and event_id = $2`
	}
	for _, id := range eventIDs {
		if err := check(tx, consumer, id); err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, i.qualified(q), consumer, id); err != nil {
			return i.explain(fmt.Errorf("inbox: forget event %s for %s: %w", id, consumer, err))
		}
	}
	return nil
}

// clean deletes some of the oldest rows that were noted so many seconds ago.
var clean = map[outrider.Dialect]string{
	outrider.Postgres: `delete from inbox_events where (consumer, event_id) in (
		select consumer, event_id from inbox_events where handled_at < clock_timestamp() - $1 * interval '1 second'
		order by handled_at limit 5000)`,
	outrider.SQLite: `delete from inbox_events where (consumer, event_id) in (
		select consumer, event_id from inbox_events where handled_at < cast((julianday('now') - 2440587.5 - ? / 86400.0) * 86400000000 as integer)
		order by handled_at limit 5000)`,
	outrider.MySQL: `delete from inbox_events where handled_at < current_timestamp(6) - interval ? second order by handled_at limit 5000`,
}

// Clean deletes what was handled longer ago than keep, in seconds, by the database's clock, and
// returns how many events that were. What is deleted is handled again if it comes again: keep
// more than a broker can hold a message back, and a replay reach. Call it now and then, with a
// *sql.DB, so that each lot of 5,000 is a transaction by itself.
func (i *Inbox) Clean(ctx context.Context, db outrider.Execer, keep time.Duration) (int, error) {
	if keep < time.Second {
		return 0, fmt.Errorf("inbox: retention period %v is too short; the minimum is 1s", keep)
	}
	for total := 0; ; {
		res, err := db.ExecContext(ctx, i.qualified(clean[i.config.Dialect]), int64(keep.Seconds()))
		if err != nil {
			return total, i.explain(fmt.Errorf("inbox: clean: %w", err))
		}
		n, err := res.RowsAffected()
		total += int(n)
		if err != nil || n == 0 {
			return total, err
		}
	}
}

// Dropped is how many events came to the consumer again and were not handled, since New. A
// transaction that was rolled back counts too.
func (i *Inbox) Dropped(consumer string) uint64 {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.dropped[consumer]
}

var (
	// duplicate is what MySQL's drivers say of a row that exists, in any language.
	duplicate = regexp.MustCompile(`(?i)\berror 1062\b`)
	deadlock  = regexp.MustCompile(`(?i)\berror 1213\b`)
	// inTheWay is what drivers say of a deadlock, of a lock that was waited for too long, and
	// of SQLite's file while others write.
	inTheWay = regexp.MustCompile(`(?i)\berror (1205|1213)\b|database( table| schema)? is locked`)
	noTable  = regexp.MustCompile(`(?i)\berror (1146|1049)\b|no such table`)
)

// explain marks what passes by itself, and says what is missing.
func (i *Inbox) explain(err error) error {
	state := ""
	if coded := interface{ SQLState() string }(nil); errors.As(err, &coded) {
		state = coded.SQLState()
	}
	switch {
	case state == "40001", state == "40P01", state == "55P03", state == "" && inTheWay.MatchString(err.Error()):
		return outrider.WithHint(fmt.Errorf("%w: %w", ErrRetry, err), "roll back, and handle the message again")
	case state == "42P01", state == "" && noTable.MatchString(err.Error()):
		hint := "create the table in the consumer's database: " + i.config.migrateCommand()
		return outrider.WithHint(fmt.Errorf("%w: %s", err, hint), hint)
	}
	return err
}
