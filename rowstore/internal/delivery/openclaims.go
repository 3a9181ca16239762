package delivery

import (
	"slices"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// openClaims are the claims of a lease that are not finished, and their rows.
type openClaims struct {
	last      int64           // the number of the last claim
	fresh     []*claim        // unsettled Fresh claims, in order
	due       map[*claim]bool // unsettled Due claims
	detached  map[*claim]bool // settled, except for slow deliveries
	forgotten []*claim        // undone, but their rows are still marked in the database

	rows   map[mapping.SortKey]string // the ordering key of each claimed row without an outcome
	perKey map[string]int             // the number of those rows
	paused map[string]bool            // keys whose next row would overtake a claimed one
}

func newOpenClaims() openClaims {
	return openClaims{due: map[*claim]bool{}, detached: map[*claim]bool{},
		rows: map[mapping.SortKey]string{}, perKey: map[string]int{}, paused: map[string]bool{}}
}

func (o *openClaims) empty() bool { return len(o.fresh)+len(o.due)+len(o.detached) == 0 }

// open numbers and registers a claim that has been filled, unless it has no rows.
func (o *openClaims) open(c *claim) {
	if len(c.rows) == 0 {
		return
	}
	o.last++
	c.number, c.Exclusive = o.last, c.category == state.Crashed
	c.Alone = c.Exclusive && len(c.rows) == 1
	if c.Kind == store.Due {
		o.due[c] = true
	} else {
		o.fresh = append(o.fresh, c)
	}
}

// settle closes a claim. Its rows are removed separately.
func (o *openClaims) settle(c *claim) {
	c.settled = true
	delete(o.due, c)
	o.fresh = slices.DeleteFunc(o.fresh, func(other *claim) bool { return other == c })
}

// updateDetached keeps a settled claim registered while it has slow deliveries.
func (o *openClaims) updateDetached(c *claim) {
	if c.slow > 0 {
		o.detached[c] = true
	} else {
		delete(o.detached, c)
	}
}

// removeFrom removes an unsettled claim and, if it is Fresh, the later Fresh claims. It returns them in order.
func (o *openClaims) removeFrom(c *claim) (removed []*claim) {
	if o.due[c] {
		delete(o.due, c)
		return []*claim{c}
	}
	if i := slices.Index(o.fresh, c); i >= 0 {
		o.fresh, removed = o.fresh[:i], slices.Clone(o.fresh[i:])
	}
	return removed
}

// unmarked returns the number of rows in tentative claims.
func (o *openClaims) unmarked() (n int) {
	for _, c := range o.fresh {
		if c.tentative {
			n += len(c.rows)
		}
	}
	return n
}

func (o *openClaims) hasRow(row mapping.SortKey) bool { _, ok := o.rows[row]; return ok }

// hasKey reports whether a row of an ordering key is claimed. It is false for the empty key.
func (o *openClaims) hasKey(key string) bool { return o.perKey[key] > 0 }

func (o *openClaims) addRow(row mapping.SortKey, key string) {
	if o.rows[row] = key; key != "" {
		o.perKey[key]++
	}
}

// removeRow returns the ordering key of the row, if it was claimed.
func (o *openClaims) removeRow(row mapping.SortKey) (key string, claimed bool) {
	key, claimed = o.rows[row]
	delete(o.rows, row)
	if key != "" {
		if o.perKey[key]--; o.perKey[key] <= 0 {
			delete(o.perKey, key)
			delete(o.paused, key)
		}
	}
	return key, claimed
}

// pause marks a key as paused until none of its rows is claimed.
func (o *openClaims) pause(key string) {
	if o.hasKey(key) {
		o.paused[key] = true
	}
}
