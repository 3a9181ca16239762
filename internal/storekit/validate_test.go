package storekit

import (
	"errors"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

func TestValidateCommitChecksTheLease(t *testing.T) {
	lease := store.Lease{ID: 1, Epoch: 2, Lanes: 3}
	for claimed, want := range map[store.Lease]error{
		lease:                       nil,
		{ID: 1, Epoch: 2, Lanes: 1}: nil,
		{ID: 1, Epoch: 1, Lanes: 3}: ErrForeignClaim,
		{ID: 2, Epoch: 2, Lanes: 3}: ErrForeignClaim,
	} {
		c := &store.Claim{Lease: claimed}
		start := ValidateCommit(store.CommitParams{Lease: lease, Start: []*store.Claim{c}})
		settle := ValidateCommit(store.CommitParams{Lease: lease, Settle: []store.Settlement{{Claim: c}}})
		if !errors.Is(start, want) || !errors.Is(settle, want) {
			t.Errorf("claim under %+v: start: %v, settle: %v; want %v", claimed, start, settle, want)
		}
	}
}

func TestValidateCommitChecksOutcomes(t *testing.T) {
	for name, c := range map[string]struct {
		settlement *store.Settlement
		valid      bool
	}{
		"valid":     {settlementOf(store.Unchanged, store.Failed), true},
		"too few":   {settlementOf(store.Published), false},
		"too many":  {settlementOf(store.Published, store.Published, store.Published), false},
		"discarded": {settlementOf(store.Published, store.Discarded), false},
		"excluded":  {settlementOf(store.Excluded, store.Published), false},
	} {
		c.settlement.Claim = &store.Claim{Records: make([]outrider.Record, 2)}
		if err := ValidateCommit(store.CommitParams{Settle: []store.Settlement{*c.settlement}}); (err == nil) != c.valid {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
