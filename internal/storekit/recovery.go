package storekit

// recoveryBatches is the number of batches into which each crash splits the in-flight events,
// until the event that causes the crashes is sent in isolation: 5,000, 250, 13, 1.
const recoveryBatches = 20

// RecoveryBatchSize returns how many of n events that were in flight at a crash may be resent together.
func RecoveryBatchSize(n int) int { return max(1, (n+recoveryBatches-1)/recoveryBatches) }

// Recovery is the crash-recovery state of a page, which is the range of a stream that one
// claim covers. Each stream store embeds it in its page type. The JSON form is stored data.
type Recovery struct {
	// N is the number of records in the claim.
	N int `json:"n"`
	// Alone reports that the claim's only record is sent in isolation.
	Alone bool `json:"alone,omitempty"`
	// Limit is the maximum number of records per claim when the page is read again. 0: no limit.
	Limit int `json:"limit,omitempty"`
	// Starts is the number of crashes during which the row One was sent in isolation. The row
	// is named because other rows of the page may have become due since.
	Starts int   `json:"starts,omitempty"`
	One    int64 `json:"one,omitempty"`
}

func (r *Recovery) recovery() *Recovery { return r }

// pagePointer is a pointer to a page type that embeds Recovery.
type pagePointer[P any] interface {
	*P
	recovery() *Recovery
}

// Unsettled lists the pages that the next owner of a lease must read again. Its JSON form is
// stored in outbox_leases.open.
type Unsettled[P any] struct {
	// Open are the pages in flight.
	Open []P `json:"open"`
	// Redo are the pages that an earlier owner left, and that have not been started again.
	Redo []P `json:"redo,omitempty"`
}

// Requeue moves the open pages to the front of Redo. After a crash, it reduces their batch
// size, or counts the crash against a record that was sent in isolation. After a clean
// release, the pages keep their limits and counts.
func Requeue[P any, PP pagePointer[P]](u Unsettled[P], clean bool) Unsettled[P] {
	inFlight := 0
	for i := range u.Open {
		inFlight += PP(&u.Open[i]).recovery().N
	}
	out := Unsettled[P]{Open: []P{}}
	for _, page := range u.Open {
		r := PP(&page).recovery()
		switch {
		case clean:
		case r.Alone:
			r.Limit = 1
			r.Starts++
		default:
			r.Limit, r.Starts, r.One = RecoveryBatchSize(inFlight), 0, 0
		}
		r.Alone = false
		out.Redo = append(out.Redo, page)
	}
	out.Redo = append(out.Redo, u.Redo...)
	return out
}
