package adopt

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// keeper is a column that keeps a row from being sent.
type keeper struct {
	rowstore.Column
	why  string
	hand bool // it says that somebody has the row in hand
}

// What people call an event that is not to be sent: givenUp one that has failed for good, heldBack
// any other, until somebody has looked or for ever. A column has one as it is, with is_ or with _at.
var (
	givenUp  = []string{"blocked", "dead", "deadletter", "deadlettered", "failed", "givenup", "abandoned", "rejected", "poison", "poisoned", "quarantined"}
	heldBack = []string{"parked", "paused", "suspended", "onhold", "disabled", "cancelled", "canceled", "discarded", "ignored", "skipped", "expired", "archived", "deleted"}
)

// findKeepers finds columns that say that an event was given up, or that somebody has it in
// hand. A status that has a word for it says so itself.
func (l *look) findKeepers() {
	add := func(why string, names ...string) {
		if c := l.find(nil, names...); c != nil {
			l.keepers = append(l.keepers, keeper{Column: *c, why: why})
		}
	}
	s := l.Table.Status
	for _, stop := range slices.Concat(givenUp, heldBack) {
		add("the row is not sent while this flag is set", stop, "is"+stop)
		switch {
		case stop != "failed":
			add("the row is not sent unless this is NULL", stop+"at", stop+"on")
		case s == nil || s.Failed == "" || l.failedGuessed:
			add("marks a permanent failure; remove this line if it is also set before a retry", "failedat", "failedon", "failedtime", "faileddate")
		}
	}
	if l.marksClaims() {
		return
	}
	n := len(l.keepers)
	add("marks a row claimed by another publisher; it stays set if that publisher crashes", "lockedat", "claimedat", "reservedat", "processingat", "performedat", "startedat",
		"lockedby", "claimedby", "reservedby", "lockedbyid", "locked", "islocked", "inprogress", "isprocessing", "processing")
	for i := range l.keepers[n:] {
		l.keepers[n+i].hand = true
	}
}

// serves reports whether the relay can go by a keeper: a number is 0 where it means no.
func (k *keeper) serves() bool {
	return k.Is("truth") || k.Null && (!k.Is("number") || strings.HasSuffix(plain(k.Name), "at"))
}

func (l *look) inferExcept() {
	l.findKeepers()
	for _, k := range l.keepers {
		if !k.serves() {
			continue
		}
		if len(l.Table.Except) == 0 {
			l.Lines = append(l.Lines, Line{Key: "except", Why: "columns that exclude a row from delivery"})
		}
		l.Table.Except = append(l.Table.Except, k.Name)
		l.note("  -", k.Name, k.why)
	}
}

// findExcept looks for keepers that the mapping does not go by.
func (l *look) findExcept() {
	for _, k := range l.keepers {
		// One may have been made of it, as the fix does.
		if slices.ContainsFunc(l.Table.Except, func(name string) bool { return strings.HasPrefix(name, k.Name) }) {
			continue
		}
		fix := "add " + k.Name + " to except"
		if !k.serves() {
			stored := ""
			if l.dialect == outrider.Postgres {
				stored = " stored"
			}
			fix = fmt.Sprintf("alter table %s add column %s int generated always as (nullif(%s, 0))%s; then add the new column to except", l.table, l.quote(k.Name+"_set"), l.quote(k.Name), stored)
		}
		l.found("not-except", "the relay may send rows that the application has excluded or that another publisher has claimed", "column "+k.Name+" ("+k.Type+") is not listed in except", fix)
	}
}
