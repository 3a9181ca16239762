package streamscan

import (
	"context"
	"math"
)

// An estimate reads at most estimateParts samples of sampleRows rows.
const (
	estimateParts = 20
	sampleRows    = 500
)

// Sample describes the first rows in a range of IDs. The IDs are 0 if it has no rows.
type Sample struct {
	Rows, Matches int64
	First, Last   int64 // IDs of the rows that were read
	Highest       int64 // ID in the whole range
}

// ReadSample reads up to limit rows with IDs in [from, to], in ascending order.
type ReadSample func(ctx context.Context, from, to int64, limit int) (Sample, error)

// Estimate returns about how many rows with an ID of at least from match. It divides their IDs into
// equal parts and extrapolates from the first rows of each, so gaps in the IDs have little effect.
func Estimate(ctx context.Context, read ReadSample, from int64) (int64, error) {
	all, err := read(ctx, from, math.MaxInt64, 1)
	if err != nil || all.Rows == 0 {
		return 0, err
	}
	width := int64(uint64(all.Highest-all.First) / estimateParts)
	total := 0.0
	for from = all.First; ; from += width + 1 {
		to := all.Highest
		if uint64(to-from) > uint64(width) {
			to = from + width
		}
		s, err := read(ctx, from, to, sampleRows)
		if err != nil {
			return 0, err
		}
		if s.Rows > 0 {
			total += float64(s.Matches) * (float64(s.Highest-s.First) + 1) / (float64(s.Last-s.First) + 1)
		}
		if to == all.Highest {
			return int64(math.Round(total)), nil
		}
	}
}
