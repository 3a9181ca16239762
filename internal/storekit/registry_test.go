package storekit

import (
	"maps"
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/store"
)

func TestRegistryDistinguishesEpochs(t *testing.T) {
	var r Registry[string]
	old, current := store.Lease{ID: 1, Epoch: 1}, store.Lease{ID: 1, Epoch: 2}
	if r.Get(old) != nil || r.Get(store.Lease{}) != nil {
		t.Error("an empty registry has a lease")
	}
	state := new(string)
	r.Put(old, new(string))
	r.Put(current, state)
	r.Drop(old)
	if r.Get(old) != nil || r.Get(current) != state || !slices.Equal(r.All(), []*string{state}) {
		t.Errorf("registered epochs are %v, want only the current one", r.Epochs())
	}
	r.Drop(current)
	if r.Get(current) != nil {
		t.Error("a dropped lease is still registered")
	}
}

func TestRegistryDropLost(t *testing.T) {
	var r Registry[string]
	leases := []store.Lease{{ID: 1, Epoch: 5}, {ID: 2, Epoch: 5}, {ID: 3, Epoch: 5}, {ID: 4, Epoch: 5}}
	for _, l := range leases {
		r.Put(l, new(string))
	}
	r.Put(store.Lease{ID: 4, Epoch: 7}, new(string)) // acquired again during the renewal
	if lost := r.DropLost(leases, map[int64]int64{1: 5, 2: 6, 4: 7}); !slices.Equal(lost, []int64{2, 3, 4}) {
		t.Errorf("lost %v, want [2 3 4]", lost)
	}
	if got, want := r.Epochs(), (map[int64]int64{1: 5, 4: 7}); !maps.Equal(got, want) {
		t.Errorf("registered epochs are %v, want %v", got, want)
	}
	if r.Clear(); len(r.All()) != 0 {
		t.Errorf("epochs after Clear are %v", r.Epochs())
	}
}
