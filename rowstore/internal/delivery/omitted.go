package delivery

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
)

const (
	// Keys are omitted if each has minRowsPerKey skipped rows, and together they have minOmittedRows.
	// Fewer rows cost less than the condition that omits them.
	minRowsPerKey  = 32
	minOmittedRows = 1000

	// maxOmittedKeys and maxOmittedKeyBytes limit the size of a query.
	maxOmittedKeys     = 256
	maxOmittedKeyBytes = 1024

	// omittedLifetime is how long a key is omitted. The lease cannot see when its backlog ends.
	omittedLifetime = 5 * time.Minute
)

// omittedKeys has the ordering keys whose rows a lease's queries leave out, with the time at which each
// was added. Order does not depend on it: a claim still checks every row that a query returns.
type omittedKeys map[string]time.Time

// update removes the keys that may no longer be omitted. It adds those with the most skipped rows,
// and forgets these rows.
func (o omittedKeys) update(now time.Time, skipped *skippedRows, mayOmit func(key string) bool) {
	maps.DeleteFunc(o, func(key string, _ time.Time) bool { return !mayOmit(key) })
	if skipped.len() < minOmittedRows || len(o) == maxOmittedKeys {
		return
	}
	counts, total := skipped.countByKey(), 0
	var keys []string
	for key, n := range counts {
		if n >= minRowsPerKey && len(key) <= maxOmittedKeyBytes && o[key].IsZero() && mayOmit(key) {
			keys = append(keys, key)
			total += n
		}
	}
	if total < minOmittedRows {
		return
	}
	slices.SortFunc(keys, func(x, y string) int { return cmp.Compare(counts[y], counts[x]) })
	added := map[string]bool{}
	for _, key := range keys[:min(len(keys), maxOmittedKeys-len(o))] {
		o[key] = now
		added[key] = true
	}
	skipped.removeKeys(added)
}

func (o omittedKeys) expire(now time.Time) {
	maps.DeleteFunc(o, func(_ string, added time.Time) bool { return now.Sub(added) > omittedLifetime })
}

// keysToOmit returns the ordering keys that the next query leaves out. The caller holds mu.
func (b *builder) keysToOmit() []string {
	b.l.omitted.update(time.Now(), &b.l.skipped, b.mayOmit)
	return slices.Collect(maps.Keys(b.l.omitted))
}

// mayOmit reports whether the claim has no use for any pending row of a key. An isolated row does not
// block earlier rows, and a burst must queue every row. The caller holds mu.
func (b *builder) mayOmit(key string) bool {
	if key == "" {
		return false
	}
	head := b.states.Heads[key]
	return !b.l.Lanes.Has(outrider.Lane(key)) || head != nil && !head.Isolated() && b.l.bursts[key] == nil
}
