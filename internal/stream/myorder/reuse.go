package myorder

import (
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// ErrHalted reports that row IDs may have been used twice. No event gets a position until Rebase is called.
var ErrHalted = errors.New("delivery has stopped, because new events could be mistaken for delivered ones")

func haltError(reason string) error {
	return outrider.WithHint(fmt.Errorf("%w: %s", ErrHalted, reason),
		"this follows a TRUNCATE, a restore or a failover that lost commits; stop all relays and preview the repair: outrider rebase --dry-run")
}

// Verify returns an error that wraps ErrHalted if the order is halted, or if the table shows that
// row IDs have gone backward since v. Until then, a row that has a position in v may be a new event,
// which must not be deleted. Verify writes nothing.
func (v View) Verify(q sqldb.Querier) error {
	reason, err := v.reuse(q)
	if reason != "" {
		return haltError(reason)
	}
	return err
}

// reuse returns the evidence that IDs have gone backward, or "".
func (v View) reuse(q sqldb.Querier) (reason string, err error) {
	if v.Halted != "" || v.top.id == 0 {
		return v.Halted, nil
	}
	next, err := nextID(q)
	if err != nil {
		return "", err
	}
	if next <= v.top.id {
		return fmt.Sprintf("the next row ID of outbox_events is %d, but ID %d has been used", next, v.top.id), nil
	}
	last, err := v.lastSequenced(q)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return "", nil
	case err == nil && (last.at > v.newestAt && last != v.top || last.id == v.top.id && last.at > v.top.at):
		return fmt.Sprintf("row %d of outbox_events was created after its ID had been passed", last.id), nil
	}
	return "", err
}

// lastSequenced returns the highest row whose ID has a position in v, or sql.ErrNoRows.
func (v View) lastSequenced(q sqldb.Querier) (last row, err error) {
	for open, upTo := v.gaps, v.top.id; ; {
		n, after := max(0, len(open)-gapsPerStatement), int64(0)
		if n > 0 {
			after = open[n-1].last
		}
		err = q.Row([]any{&last.id, &last.at}, fmt.Sprintf(`select id, %s from outbox_events force index (primary)
			where id > %d and id <= %d and %s is not true and created_at <= %s order by id desc limit 1`,
			createdAt, after, upTo, open[n:].condition("id"), latestCredible))
		if n == 0 || !errors.Is(err, sql.ErrNoRows) {
			return last, err
		}
		open, upTo = open[:n], min(upTo, after)
	}
}

// autoIncrement matches the table options. A tablespace precedes the engine.
var autoIncrement = regexp.MustCompile(`(?m)^\).*? ENGINE=\w+(?: AUTO_INCREMENT=(\d+))?`)

// nextID returns the auto-increment counter. MySQL caches the value in information_schema.tables.
func nextID(q sqldb.Querier) (int64, error) {
	var name, definition string
	if err := q.Row([]any{&name, &definition}, `show create table outbox_events`); err != nil {
		return 0, err
	}
	match := autoIncrement.FindStringSubmatch(definition)
	switch {
	case match == nil:
		return 0, errors.New("SHOW CREATE TABLE outbox_events returned no table options")
	case match[1] == "":
		return 1, nil
	}
	next, err := strconv.ParseUint(match[1], 10, 64)
	return int64(min(next, MaxID+1<<Shift)), err
}

// rewound reports whether stored cannot be the same order as v or a later one.
func (v View) rewound(stored View) bool {
	return v.stored && stored.epoch == v.epoch && stored.token != v.token &&
		(stored.version <= v.version || stored.End < v.End)
}

// halt stops all sequencers of an epoch. used is the highest ID that may have been delivered.
func halt(t *sqldb.Tx, epoch int64, reason string, used int64) error {
	_, err := t.Exec(`update outbox_stream set halted = if(halted = '', ?, halted), halted_id = greatest(halted_id, ?),
		version = version + 1, token = ? where singleton = 1 and epoch = ?`, reason, used, rand.Int64(), epoch)
	return err
}
