package state

import (
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/store"
)

// stateHashes has the expression for a hash of a delivery state row. SQLite has no hash function,
// and no round trip to save.
var stateHashes = map[outrider.Dialect]string{
	outrider.Postgres: `hashtextextended(row(` + stateColumns + `)::text, 0)`,
	outrider.MySQL: `cast(conv(left(sha2(concat_ws(',', hex(row_id), hex(event_key), lane, state, holds, slow, due_at, attempts, waited, starts, together, again,
		hex(class), last_failed, sha2(message, 256)), 256), 15), 16, 10) as signed)`,
}

// LiveStates reads the live delivery state rows of some lanes.
type LiveStates struct {
	// Checksum is an expression that equals StateSet.Checksum while the rows are unchanged. Unlike a
	// counter, it does not depend on the cooperation of every writer. It is empty on SQLite.
	Checksum string

	states     *DeliveryStates
	hash, from string
}

// Live returns the reader for some lanes.
func (s *DeliveryStates) Live(lanes store.LaneSet) *LiveStates {
	l := &LiveStates{states: s, hash: `0`, from: s.ByLive() + ` where source = ` + s.m.Literal(s.source) + ` and live = 1`}
	if lanes != store.AllLanes {
		list := []string{`-1`}
		for lane := range outrider.Lanes {
			if lanes.Has(lane) {
				list = append(list, strconv.Itoa(lane))
			}
		}
		l.from += ` and lane in (` + strings.Join(list, `, `) + `)`
	}
	if hash, ok := stateHashes[s.m.Kind()]; ok {
		l.hash, l.Checksum = hash, `(select coalesce(bit_xor(`+hash+`), 0) from `+l.from+`)`
	}
	return l
}

// Read reads the rows.
func (l *LiveStates) Read(q sqldb.Querier) (*StateSet, error) {
	set := NewStateSet(l.states.m.Keys)
	var hash int64
	return set, q.Rows(scanRecords(func(r record) {
		set.Add(decodeState(r))
		set.Checksum ^= hash
	}, &hash), `select `+stateColumns+`, `+l.hash+` from `+l.from)
}
