package backoff

import (
	"math/rand/v2"
	"sync"
)

// Source is a rand.Source that is safe for concurrent use. Only tests create one, so that
// their jitter repeats. A nil Source uses the global generator.
type Source struct {
	mu  sync.Mutex
	pcg *rand.PCG
}

// Seeded is a store that gives its relays a Source. It is for tests outside package relay.
type Seeded interface {
	JitterSource() *Source
}

// NewSource returns a Source whose values depend only on the seed.
func NewSource(seed uint64) *Source { return &Source{pcg: rand.NewPCG(seed, 0)} }

// Uint64 implements rand.Source.
func (s *Source) Uint64() uint64 {
	if s == nil {
		return rand.Uint64()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pcg.Uint64()
}
