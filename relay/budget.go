package relay

import "sync"

// budget limits the records and bytes that the workers of one destination have claimed.
// It is safe for concurrent use.
type budget struct {
	mu             sync.Mutex
	records, bytes int // free; negative after one oversized record
	maxRecords     int
	maxBytes       int
	waiting        map[waker]bool
}

func newBudget(records, bytes int) *budget {
	records, bytes = max(1, records), max(1, bytes)
	return &budget{records: records, bytes: bytes, maxRecords: records, maxBytes: bytes,
		waiting: map[waker]bool{}}
}

// share is a reserved part of a budget.
type share struct{ records, bytes int }

func (s share) plus(other share) share {
	return share{s.records + other.records, s.bytes + other.bytes}
}

// minShareDivisor sets the smallest share that is worth a claim: this fraction of the request.
const minShareDivisor = 16

// reserve takes up to want. If too little is free, it takes nothing and signals w
// after the next release.
func (b *budget) reserve(w waker, want share) (share, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.records < ceilDiv(want.records, minShareDivisor) || b.bytes < ceilDiv(want.bytes, minShareDivisor) {
		b.waiting[w] = true
		return share{}, false
	}
	got := share{min(want.records, b.records), min(want.bytes, b.bytes)}
	b.records -= got.records
	b.bytes -= got.bytes
	return got, true
}

// release frees a share. A negative share accounts for a claim that exceeded its reservation.
func (b *budget) release(s share) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.records += s.records
	b.bytes += s.bytes
	for w := range b.waiting {
		w.signal()
	}
	clear(b.waiting)
}

// forget removes a worker that has exited.
func (b *budget) forget(w waker) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.waiting, w)
}

func ceilDiv(a, b int) int { return (a + b - 1) / b }
