package timeseries

import (
	"slices"
	"time"
)

// Grid is a sequence of steps of equal length.
type Grid struct {
	Start time.Time
	Step  time.Duration
	Steps int
	// Now is the current time, which tells running relays from stopped ones.
	Now time.Time
}

// Cell combines what all relays measured for one destination during one step.
type Cell struct {
	// Measurement has the counts of the samples that end in the step, and the
	// latencies and peak backlog of those that overlap it.
	Measurement

	published, finished, growth float64       // in proportion to each sample's overlap
	growthTime                  time.Duration // summed over relays, which yields their mean
	covered                     time.Duration // time during which any relay was recording
	coveredUntil                time.Duration // since Grid.Start
}

// OutRate returns the events published per second, or nil if it is unknown.
func (c *Cell) OutRate() *float64 {
	if c.covered <= 0 {
		return nil
	}
	return new(c.published / c.covered.Seconds())
}

// InRate returns the events that became due per second, or nil if it is unknown.
func (c *Cell) InRate() *float64 {
	if c.growthTime <= 0 {
		return nil
	}
	return new(max(0, c.finished/c.covered.Seconds()+c.growth/c.growthTime.Seconds()))
}

// Fill returns the cells of each step by destination. A step without samples has none.
func (g Grid) Fill(samples []Sample) []map[string]*Cell {
	steps := make([]map[string]*Cell, g.Steps)
	for i := range steps {
		steps[i] = map[string]*Cell{}
	}
	complete := g.completeUntil(samples)
	for _, s := range slices.SortedFunc(slices.Values(samples), func(a, b Sample) int { return a.Start().Compare(b.Start()) }) {
		start, end := s.Start().Sub(g.Start), s.End.Sub(g.Start)
		for i := max(0, int(start/g.Step)); i < g.Steps && time.Duration(i)*g.Step < end; i++ {
			from, to := time.Duration(i)*g.Step, time.Duration(i+1)*g.Step
			for name, m := range s.Destinations {
				if steps[i][name] == nil {
					steps[i][name] = &Cell{}
				}
				c := steps[i][name]
				c.Latency.Add(m.Latency)
				c.Backlog, c.SLAs = peak(c.Backlog, m.Backlog), m.SLAs
				c.addRates(m, s.Span, max(from, start), min(to, end, complete))
				if end <= to {
					c.addCounts(m)
				}
			}
		}
	}
	return steps
}

// completeUntil returns the offset up to which every busy relay has reported. A
// rate after it would omit some relays, and appear to drop.
func (g Grid) completeUntil(samples []Sample) time.Duration {
	until := time.Duration(g.Steps) * g.Step
	for _, s := range Live(samples, g.Now) {
		if !s.Idle() {
			until = min(until, s.End.Sub(g.Start))
		}
	}
	return until
}

// addRates adds the part of a measurement between two offsets. Calls must be in order of from.
func (c *Cell) addRates(m Measurement, span, from, to time.Duration) {
	if to <= from {
		return
	}
	share := float64(to-from) / float64(span)
	c.published += share * float64(m.Published)
	c.finished += share * float64(m.Published+m.Failed)
	if m.Growth != nil {
		c.growth += share * float64(*m.Growth)
		c.growthTime += to - from
	}
	c.covered += max(0, to-max(from, c.coveredUntil))
	c.coveredUntil = max(c.coveredUntil, to)
}
