package pgstore

import (
	"testing"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

func TestOpenClaimsStoreEmptyPagesBeforeStartedOnes(t *testing.T) {
	l := newMemoryLease(t)
	empty, starting := l.claim(), l.claim("a")
	l.claim("b")
	requireEqual(t, "before a start", l.claims.unsettled(nil), unsettled{Open: []page{}})
	requireEqual(t, "with a start", l.claims.unsettled([]*freshClaim{starting}), unsettled{Open: []page{empty.page, starting.page}})
}

func TestOpenClaimsForgetTheirSuccessors(t *testing.T) {
	l := newMemoryLease(t)
	l.keyShare = 1
	kept, forgotten, last := l.claim("a"), l.claim("b"), l.claim("c", "c")
	concurrent := l.scan("d")
	l.forget(forgotten)
	requireEqual(t, "open claims", l.claims.open, []*freshClaim{kept})
	requireEqual(t, "blocked keys", len(l.keys.blocked), 0)
	_, err := l.claimPage(concurrent)
	requireEqual(t, "a scan that began earlier", err, errReadAgain)
	again := l.claim("b")
	requireEqual(t, "base", again.page.Base, forgotten.page.Base)
	requireEqual(t, "page number", again.page.Page, last.page.Page+1)
}

func TestOpenClaimsRedeliverAPageInBatches(t *testing.T) {
	c := openClaims{redo: []page{{From: 0, To: 9, Recovery: storekit.Recovery{Limit: 1, Starts: 2, One: 3}}}}
	first := &freshClaim{claim: &store.Claim{Redelivery: true}, page: c.redo[0]}
	first.page.To = 3
	c.add(first)
	rest := page{From: 3, To: 9, Recovery: storekit.Recovery{Limit: 1, One: 3}}
	requireEqual(t, "stored before the start", c.unsettled(nil).Redo, []page{first.page, rest})
	requireEqual(t, "stored with the start", c.unsettled(c.open), unsettled{Open: []page{first.page}, Redo: []page{rest}})
	c.forget(first)
	requireEqual(t, "after forget", c.redo, []page{first.page, rest})
}
