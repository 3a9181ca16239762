package delivery

import "sync"

// The number of Fresh claims for which a lease sends no batches after one has failed.
const (
	minBackoff = 4
	maxBackoff = 4096
)

// backoff suspends batches and tentative claims while they keep failing, as they do when another
// publisher competes for the rows or a trigger changes them.
type backoff struct {
	mu        sync.Mutex
	remaining int // claims until the next attempt
	length    int // doubles with each failure, and shrinks by one with each other claim
}

func (b *backoff) active() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.remaining > 0
}

// failed begins a backoff, unless one is active.
func (b *backoff) failed() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.remaining == 0 {
		b.length = min(max(2*b.length, minBackoff), maxBackoff)
		b.remaining = b.length
	}
}

// claimed counts a Fresh claim that has rows.
func (b *backoff) claimed() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.remaining > 0 {
		b.remaining--
	} else if b.length > 0 {
		b.length--
	}
}
