package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"time"
)

// target is the acceptable range of a figure.
type target struct{ low, high float64 }

func atMost(v float64) target  { return target{0, v} }
func atLeast(v float64) target { return target{v, math.Inf(1)} }

func (t target) verdict(v float64) string {
	if t.low <= v && v <= t.high {
		return "met"
	}
	return "MISSED"
}

// pairs are measurements and their baselines.
type pairs struct{ values, baselines, ratios []float64 }

func (p *pairs) add(value, baseline float64) {
	p.values, p.baselines, p.ratios = append(p.values, value), append(p.baselines, baseline), append(p.ratios, value/baseline)
}

// percentile uses the nearest rank. It returns NaN if there are no values.
func percentile(values []float64, percent int) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	return slices.Sorted(slices.Values(values))[(len(values)*percent+99)/100-1]
}

func median(values []float64) float64 { return percentile(values, 50) }

func millisecondsSince(t time.Time) float64 { return time.Since(t).Seconds() * 1000 }

type report struct{ out io.Writer }

func (r report) heading(title string) {
	fmt.Fprintf(r.out, "\n%-42s %10s %10s  %s\n", title, "value", "baseline", "ratio (range)")
}

func (r report) compare(name string, p pairs, t target) {
	ratio := median(p.ratios)
	fmt.Fprintf(r.out, "%-42s %10.1f %10.1f  %.2f (%.2f-%.2f) %s\n",
		name, median(p.values), median(p.baselines), ratio, slices.Min(p.ratios), slices.Max(p.ratios), t.verdict(ratio))
}

func (r report) compareOnce(name string, value, baseline float64, t target) {
	fmt.Fprintf(r.out, "%-42s %10.1f %10.1f  %.2f %s\n", name, value, baseline, value/baseline, t.verdict(value/baseline))
}

func (r report) check(name string, value float64, t target) {
	fmt.Fprintf(r.out, "%-42s %10.1f %10s  %s\n", name, value, "", t.verdict(value))
}

func (r report) note(name string, value float64) { fmt.Fprintf(r.out, "%-42s %10.1f\n", name, value) }
