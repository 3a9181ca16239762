package state

import (
	"database/sql"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// Claims reads and writes {claims}. It has one row for each open claim of a relay, with the sort
// keys of the claimed events, so that the next owner of the lease can recover them.
type Claims struct{ m *mapping.Mapping }

// Insert records a claim. started means that its events may be sent from now on, and alone that
// its only event is the only one in flight.
func (c *Claims) Insert(t *Tx, lease, claim int64, started, alone bool, keys []mapping.SortKey) error {
	_, err := t.Exec(`insert into {claims} (lease, claim, started, alone, row_num, row_ids) values (?, ?, ?, ?, ?, ?)`,
		lease, claim, sqldb.Bit(started), sqldb.Bit(alone), len(keys), packKeys(keys))
	return err
}

// Start marks a recorded claim as started.
func (c *Claims) Start(t *Tx, lease, claim int64, alone bool) error {
	_, err := t.Exec(`update {claims} set started = 1, alone = ? where lease = ? and claim = ?`, sqldb.Bit(alone), lease, claim)
	return err
}

// Delete removes a claim.
func (c *Claims) Delete(t *Tx, lease, claim int64) error {
	_, err := t.Exec(`delete from {claims} where lease = ? and claim = ?`, lease, claim)
	return err
}

// DeleteAll removes the claims of a lease.
func (c *Claims) DeleteAll(t *Tx, lease int64) error {
	_, err := t.Exec(`delete from {claims} where lease = ?`, lease)
	return err
}

// LeaseClaims lists the rows in the claims of a lease, in order.
type LeaseClaims struct {
	Started   []mapping.SortKey // they may have been sent
	Unstarted []mapping.SortKey // they were marked as claimed, but not sent
	Alone     bool              // one event was in flight
}

// OfLease reads the claims of a lease.
func (c *Claims) OfLease(t *Tx, lease int64) (claims LeaseClaims, err error) {
	err = t.Rows(func(r *sql.Rows) error {
		var packed []byte
		var started, alone bool
		if err := r.Scan(&started, &alone, &packed); err != nil {
			return err
		}
		keys, err := unpackKeys(packed)
		if started {
			claims.Started, claims.Alone = append(claims.Started, keys...), alone
		} else {
			claims.Unstarted = append(claims.Unstarted, keys...)
		}
		return err
	}, `select started, alone, row_ids from {claims} where lease = ? order by claim`, lease)
	return claims, err
}

// InFlight returns the rows in the started claims of all leases.
func (c *Claims) InFlight(q sqldb.Querier) (map[mapping.SortKey]bool, error) {
	return c.rows(q, ` and c.started = 1`)
}

func (c *Claims) rows(q sqldb.Querier, more string) (map[mapping.SortKey]bool, error) {
	found := map[mapping.SortKey]bool{}
	return found, q.Rows(func(r *sql.Rows) error {
		var packed []byte
		if err := r.Scan(&packed); err != nil {
			return err
		}
		keys, err := unpackKeys(packed)
		for _, key := range keys {
			found[key] = true
		}
		return err
	}, `select c.row_ids from {leases} l join {claims} c on c.lease = l.lease where l.source = ?`+more, c.m.Source)
}

// Owned returns the rows that relays, including crashed ones, have claimed or isolated.
func (c *Claims) Owned(q sqldb.Querier) (map[mapping.SortKey]bool, error) {
	// Claims are read first, because a slow delivery moves from there to {exceptions}.
	owned, err := c.rows(q, ``)
	if err != nil {
		return nil, err
	}
	slow, err := ReadKeys(q, `select row_id from {exceptions} where source = ? and live = 1 and state = '`+Publishing+`'`, c.m.Source)
	if err != nil {
		return nil, err
	}
	isolated, err := ReadKeys(q, StrandedRows, c.m.Source)
	for _, key := range slices.Concat(slow, isolated) {
		owned[key] = true
	}
	return owned, err
}

// Unowned returns those of some rows that Owned does not list.
func (c *Claims) Unowned(q sqldb.Querier, keys []mapping.SortKey) ([]mapping.SortKey, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	owned, err := c.Owned(q)
	return slices.DeleteFunc(keys, func(key mapping.SortKey) bool { return owned[key] }), err
}

// Orphans returns those of some rows that have the claimed status, no relay, and a claim that does
// not expire. Another publisher may be sending them, so only an operator releases them. lock is a
// locking clause or "".
func (c *Claims) Orphans(q sqldb.Querier, keys []mapping.SortKey, lock string) ([]mapping.SortKey, error) {
	if !c.m.MarksClaims() {
		return nil, nil
	}
	keys, err := c.m.Keys.Filter(q, keys, c.m.Where.NeverExpires(), lock)
	if err != nil {
		return nil, err
	}
	return c.Unowned(q, keys)
}

// packKeys encodes each key as the length of the prefix that it shares with the previous key, and
// the remaining bytes.
func packKeys(keys []mapping.SortKey) []byte {
	packed := make([]byte, 0, 4*len(keys))
	var previous mapping.SortKey
	for _, key := range keys {
		shared := 0
		for shared < min(len(key), len(previous)) && key[shared] == previous[shared] {
			shared++
		}
		packed = binary.AppendUvarint(packed, uint64(shared))
		packed = binary.AppendUvarint(packed, uint64(len(key)-shared))
		packed, previous = append(packed, key[shared:]...), key
	}
	return packed
}

var errPacked = errors.New("the row_ids value of a claim is malformed")

func unpackKeys(packed []byte) (keys []mapping.SortKey, err error) {
	var key mapping.SortKey
	for len(packed) > 0 {
		shared, n := binary.Uvarint(packed)
		if n <= 0 || shared > uint64(len(key)) {
			return nil, errPacked
		}
		packed = packed[n:]
		rest, n := binary.Uvarint(packed)
		if n <= 0 || rest > uint64(len(packed)-n) {
			return nil, errPacked
		}
		packed = packed[n:]
		key, packed = key[:shared]+mapping.SortKey(packed[:rest]), packed[rest:]
		keys = append(keys, key)
	}
	return keys, nil
}
