package delivery

import (
	"maps"
	"testing"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// openClaim opens a claim. A row's ordering key is the first letter of its sort key.
func openClaim(t *tracker, kind store.Kind, rows ...mapping.SortKey) *claim {
	c := newClaim(&lease{tracker: t}, kind)
	for _, key := range rows {
		r := &state.Row{}
		r.Key, r.Record.Key, r.Record.Row = key, string(key[:1]), string(key)
		t.claimRow(c, r)
	}
	t.claims.open(c)
	return c
}

func TestOpenClaimsNumberOnlyClaimsWithRows(t *testing.T) {
	t.Parallel()
	tr := newTracker()
	if openClaim(tr, store.Fresh); !tr.idle() {
		t.Error("an empty claim is open")
	}
	fresh, due := openClaim(tr, store.Fresh, "a1"), openClaim(tr, store.Due, "b1")
	if fresh.number != 1 || due.number != 2 {
		t.Errorf("claims have numbers %d and %d, want 1 and 2", fresh.number, due.number)
	}
	for _, c := range []*claim{fresh, due} {
		if tr.idle() {
			t.Errorf("idle before claim %d is settled", c.number)
		}
		tr.claims.settle(c)
	}
	if !tr.idle() {
		t.Error("not idle after all claims are settled")
	}
}

func TestOpenClaimsMakeCrashRecoveryExclusive(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		category         state.Category
		rows             int
		exclusive, alone bool
	}{{state.New, 1, false, false}, {state.Released, 1, false, false}, {state.Crashed, 2, true, false}, {state.Crashed, 1, true, true}} {
		tr, c := newTracker(), &claim{Claim: store.Claim{Kind: store.Fresh}, category: test.category, rows: make([]state.Row, test.rows)}
		if tr.claims.open(c); tr.hasExclusive() != test.exclusive || c.Alone != test.alone {
			t.Errorf("%+v: exclusive is %t and alone is %t", test, tr.hasExclusive(), c.Alone)
		}
	}
}

func TestOpenClaimsKeepSlowDeliveries(t *testing.T) {
	t.Parallel()
	claims, c := newOpenClaims(), &claim{slow: 1}
	if claims.updateDetached(c); claims.empty() {
		t.Error("a claim with a slow delivery is not registered")
	}
	c.slow = 0
	if claims.updateDetached(c); !claims.empty() {
		t.Error("the claim is registered after its slow delivery has ended")
	}
}

func TestOpenClaimsPauseAKeyUntilItsLastRowIsRemoved(t *testing.T) {
	t.Parallel()
	claims := newOpenClaims()
	claims.addRow("1", "a")
	claims.addRow("2", "a")
	claims.addRow("3", "")
	for _, key := range []string{"a", "b", ""} {
		claims.pause(key)
	}
	claims.removeRow("1")
	if _, claimed := claims.removeRow("1"); claimed {
		t.Error("a row was removed twice")
	}
	if !maps.Equal(claims.paused, map[string]bool{"a": true}) {
		t.Errorf("paused keys are %v, want only a", claims.paused)
	}
	if key, claimed := claims.removeRow("2"); key != "a" || !claimed || claims.paused["a"] || claims.hasKey("a") {
		t.Errorf("removing the last row returned %q, %t and left %+v", key, claimed, claims)
	}
}
