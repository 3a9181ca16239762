package relay

import "time"

// fetchSize limits the records of one kind of claim after a fetch has timed out. A store can update each
// row during the fetch, so on a slow database, one of the same size would time out again.
type fetchSize struct {
	records int // 0: no limit
}

// observe adjusts the limit after a fetch that had the given timeout.
func (s *fetchSize) observe(f *fetch, timeout time.Duration, maxRecords int) {
	switch {
	case f.err != nil && f.timedOut:
		s.records = max(1, f.share.records/4)
	case f.err == nil && s.records > 0:
		fitting := float64(len(f.claim.Records)) * float64(timeout/3*2) / float64(max(f.took, time.Millisecond))
		if fitting >= float64(maxRecords) {
			s.records = 0
		} else {
			s.records = max(s.records, int(fitting))
		}
	}
}
