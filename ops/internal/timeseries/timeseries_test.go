package timeseries

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

func TestMergedQuantiles(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var merged Histogram
	var exact []float64
	for range 2000 {
		latency := time.Duration(math.Exp2(20 + 28*random.Float64()))
		merged.Add(Histogram{Bucket(latency): 1})
		exact = append(exact, latency.Seconds())
		slices.Sort(exact)
		for _, q := range []float64{.5, .95, .99} {
			want := exact[int(math.Ceil(q*float64(len(exact))))-1]
			if got := *merged.Quantile(q); math.Abs(got/want-1) > .1 {
				t.Fatalf("quantile %v of %d latencies is %v, want %v", q, len(exact), got, want)
			}
		}
	}
	if Bucket(math.MinInt64) != 0 || Bucket(math.MaxInt64) != Buckets-1 {
		t.Error("an extreme latency is outside the buckets")
	}
}

// steady is a sample of a relay that publishes 10 events per second while the backlog grows by 1.
func steady(recorder, from, to int64, ttl time.Duration) Sample {
	return Sample{Recorder: recorder, End: time.Unix(to, 0), Span: time.Duration(to-from) * time.Second, TTL: ttl,
		Destinations: map[string]Measurement{"d": {Published: 10 * (to - from), Growth: new(to - from)}}}
}

func TestRates(t *testing.T) {
	const gap = -1
	var summary Sample
	summary.Append(steady(1, 0, 7, 0))
	summary.Append(steady(1, 7, 30, 0))
	for name, test := range map[string]struct {
		samples []Sample
		want    [3]float64
	}{
		"unaligned relays": {[]Sample{steady(1, -5, 13, 0), steady(1, 13, 30, 0), steady(2, 0, 30, 0)}, [3]float64{20, 20, 20}},
		"restart":          {[]Sample{steady(1, 0, 15, 0), steady(2, 16, 30, 0)}, [3]float64{10, 10, 10}},
		"outage":           {[]Sample{steady(1, 0, 8, 0), steady(2, 22, 30, 0)}, [3]float64{10, gap, 10}},
		"unreported relay": {[]Sample{steady(1, 0, 15, time.Minute), steady(2, 0, 30, time.Minute)}, [3]float64{20, 20, gap}},
		"crashed relay":    {[]Sample{steady(1, 0, 10, time.Second), steady(2, 0, 30, time.Minute)}, [3]float64{20, 10, 10}},
		"summary":          {[]Sample{summary}, [3]float64{10, 10, 10}},
	} {
		grid := Grid{Start: time.Unix(0, 0), Step: 10 * time.Second, Steps: 3, Now: time.Unix(30, 0)}
		for i, cells := range grid.Fill(test.samples) {
			c, want := cells["d"], test.want[i]
			if c == nil || c.OutRate() == nil {
				if want != gap {
					t.Errorf("%s: step %d is a gap", name, i)
				}
			} else if out, in := *c.OutRate(), *c.InRate(); math.Abs(out-want)+math.Abs(in-want-1) > 1e-6 {
				t.Errorf("%s: step %d has rates %v out and %v in, want %v and %v", name, i, out, in, want, want+1)
			}
		}
	}
}
