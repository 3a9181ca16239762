package timeseries

import (
	"maps"
	"math"
	"slices"
	"time"
)

// The bucket bounds are part of the stored format.
const (
	// Buckets is the number of buckets. The last one starts at about 30 days.
	Buckets            = 140
	bucketsPerDoubling = 4
	smallestLatency    = 100 * time.Microsecond
)

// Histogram counts latencies by bucket. Histograms of different relays can be
// added, which their percentiles cannot.
type Histogram map[int]int64

// Bucket returns the bucket of a latency.
func Bucket(d time.Duration) int {
	ratio := float64(max(d, smallestLatency)) / float64(smallestLatency)
	return min(Buckets-1, int(math.Round(bucketsPerDoubling*math.Log2(ratio))))
}

// Add adds the counts of other.
func (h *Histogram) Add(other Histogram) {
	if *h == nil {
		*h = Histogram{}
	}
	for bucket, n := range other {
		(*h)[bucket] += n
	}
}

// Quantile returns the q-quantile in seconds, within 10%, or nil if h is empty.
func (h Histogram) Quantile(q float64) *float64 {
	var total, seen int64
	for _, n := range h {
		total += n
	}
	for _, bucket := range slices.Sorted(maps.Keys(h)) {
		if seen += h[bucket]; float64(seen) >= q*float64(total) {
			return new(smallestLatency.Seconds() * math.Exp2(float64(bucket)/bucketsPerDoubling))
		}
	}
	return nil
}
