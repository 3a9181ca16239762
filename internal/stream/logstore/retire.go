package logstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

var _ store.Retirer = (*Store)(nil)

// Retire implements store.Retirer. The former owner of an expired lease is fenced, because its
// lease no longer exists.
func (s *Store) Retire(ctx context.Context, destination string, dry bool) (report store.RetireReport, err error) {
	action := "retire " + strconv.Quote(destination)
	err = s.inspect(ctx, action, destination, func(ctx context.Context, v *view) error {
		d := v.destinations[destination]
		if d == nil {
			return store.ErrUnknownDestination
		}
		status, err := countEvents(ctx, v, d)
		report = status.Retiring()
		return err
	})
	if err != nil {
		return store.RetireReport{}, err
	}
	if err := (retirement{s, destination}).run(ctx, dry); err != nil {
		return store.RetireReport{}, s.errorf("%s: %w", action, err)
	}
	return report, nil
}

// retirement removes one destination.
type retirement struct {
	store       *Store
	destination string
}

var errServedMeanwhile = errors.New("a relay has served it during the retirement")

// run deletes the history in small transactions first, because it grows with the outbox and no
// index leads to one destination. If run fails after that, the destination still delivers correctly.
func (r retirement) run(ctx context.Context, dry bool) error {
	var before int64
	err := r.store.write(ctx, func(t *tx) (err error) {
		before, err = r.checkUnserved(t)
		return err
	})
	if err != nil || dry {
		return err
	}
	if err := r.deleteJournal(ctx); err != nil {
		return err
	}
	if err := r.store.deliveryLog.PurgeDestination(ctx, r.store.deliveryTrimmer(), r.destination); err != nil {
		return err
	}
	return r.store.write(ctx, func(t *tx) error {
		after, err := r.checkUnserved(t)
		if err == nil && after != before {
			err = outrider.WithHint(fmt.Errorf("%w: %w", store.ErrServed, errServedMeanwhile), "remove the destination from the configuration of all relays, and retire it again")
		}
		if err != nil {
			return err
		}
		return r.deleteState(t)
	})
}

// checkUnserved fails if the destination is unknown or has a lease that has not expired. It returns
// a number that changes when a relay acquires a lease or commits under one.
func (r retirement) checkUnserved(t *tx) (activity int64, err error) {
	known, relay, remaining := false, "", int64(0)
	err = t.rows(func(rows *sql.Rows) error {
		var owner string
		var expires, changes int64
		err := rows.Scan(&owner, &expires, &changes)
		known, activity = true, activity+changes
		if owner != "" && expires-t.now > remaining {
			relay, remaining = owner, expires-t.now
		}
		return err
	}, `select coalesce(owner, ''), coalesce(expires_at, 0), lease + epoch + writes from {leases} where destination = ?`, r.destination)
	switch {
	case err != nil:
		return 0, err
	case !known:
		return 0, store.ErrUnknownDestination
	case relay != "":
		return 0, store.Served(relay, time.Duration(remaining)*time.Microsecond)
	}
	return activity, nil
}

// deleteJournal deletes the destination's entries, except for its start position.
func (r retirement) deleteJournal(ctx context.Context) error {
	const window = 5000
	for after := int64(0); ; {
		var n, last int64
		err := r.store.row(ctx, []any{&n, &last}, `
			select count(*), coalesce(max(entry), 0) from (select entry from {journal} where entry > ? order by entry limit ?) sample`, after, window)
		if err != nil || n == 0 {
			return err
		}
		err = r.store.writeUnlocked(ctx, func(t *tx) error {
			_, err := t.exec(`delete from {journal} where entry > ? and entry <= ? and destination = ?`, after, last, r.destination)
			return err
		})
		if err != nil || n < window {
			return err
		}
		after = last
	}
}

func (r retirement) deleteState(t *tx) error {
	statements := []string{
		`delete from {leases} where destination = ?`, // first, because a trigger of SQLite protects the start entry
		`delete from {exceptions} where destination = ?`,
		`delete from {held_keys} where destination = ?`,
		`delete from {journal} where destination = ? and ` + startEntries,
	}
	if t.dialect.kind == outrider.MySQL { // a later destination with the same name has received nothing
		statements = append(statements, `update outbox_stream set converted = '' where singleton = 1 and cast(converted as binary) = ?`)
	}
	for _, statement := range statements {
		if _, err := t.exec(statement, r.destination); err != nil {
			return err
		}
	}
	return r.store.overrides().DeleteDestination(t.ctx, t.overrideConn(), r.destination)
}

// missing returns an error if a destination is unknown.
func missing(t *tx, destination string) error {
	var known bool
	err := t.row([]any{&known}, `select exists (select 1 from {leases} where destination = ?)`, destination)
	if err == nil && !known {
		err = store.Retired(destination)
	}
	return err
}
