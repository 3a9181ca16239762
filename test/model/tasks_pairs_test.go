package model

import (
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
)

// limitSet is a set of the limits that a walk can have. Only the low type has a rate and shared slots of its own.
type limitSet uint8

const (
	byWorkerRate limitSet = 1 << iota
	byTypeRate
	byInstanceRate
	byWorkerSlots
	byTypeSlots
	byGroupSlots
	byGroupRate
	byCost
)

// limitCycle is how many consecutive seeds have every pair of limits. It is odd, so that a pair
// has a backlog in every other cycle.
const limitCycle = 45

// shortFormLimits are those of the first seeds. They include each limit, and leave one walk with a backlog free to prefetch.
var shortFormLimits = []limitSet{
	0,
	byTypeRate | byGroupSlots,
	byWorkerRate | byTypeRate,
	byInstanceRate | byGroupRate,
	byWorkerSlots | byGroupRate,
	byWorkerRate | byInstanceRate,
	byTypeSlots | byGroupSlots,
	byTypeRate | byWorkerSlots,
	byTypeSlots | byCost,
}

// limitsOf returns the limits of a seed. Each cycle begins with shortFormLimits, and continues with the other pairs.
// Its remaining seeds have random sets, so that single limits and larger sets occur too.
func limitsOf(seed uint64) limitSet {
	sets := slices.Clone(shortFormLimits)
	for set := range uint8(255) {
		if bits.OnesCount8(set) == 2 && !slices.Contains(sets, limitSet(set)) {
			sets = append(sets, limitSet(set))
		}
	}
	if i := (seed - 1) % limitCycle; i < uint64(len(sets)) {
		return sets[i]
	}
	r := rand.New(rand.NewPCG(seed, 2))
	return limitSet(r.UintN(256) & r.UintN(256))
}

func (s limitSet) has(anyOf limitSet) bool { return s&anyOf != 0 }

func (s limitSet) String() string {
	var names []string
	for i, name := range []string{"rate", "type's rate", "instance_rate", "shared_concurrency", "type's shared_concurrency", "group_concurrency", "group_rate", "cost"} {
		if s.has(1 << i) {
			names = append(names, name)
		}
	}
	return "[" + strings.Join(names, ", ") + "]"
}
