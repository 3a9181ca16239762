package console

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/ops"
)

// The size of a chart's viewBox.
const chartWidth, chartHeight = 600.0, 100.0

// chart is a line chart in SVG coordinates.
type chart struct {
	Title          string
	Lines          []line
	Columns        []column
	YTicks, XTicks []string
	Empty          bool
}

// line is one series. Summary is its value over the whole window.
type line struct{ Name, Class, Summary, Stroke, Area string }

// column is the hover area of one step.
type column struct{ X, Width, Text string }

type point = ops.SeriesPoint

// metric selects the values of a line.
type metric struct {
	name, class string
	value       func(point) *float64
}

func charts(s ops.Series) []chart {
	if len(s.Points) < 2 {
		return nil
	}
	return []chart{
		newChart("Oldest age", s, duration, roundDuration,
			metric{"Peak", "info", func(p point) *float64 { return p.OldestSeconds }},
			metric{"SLA", "bad limit", func(p point) *float64 { return p.SLASeconds }}),
		newChart("Throughput", s, rate, roundUp,
			metric{"Out", "good", func(p point) *float64 { return p.OutRate }},
			metric{"In", "info", func(p point) *float64 { return p.InRate }}),
		newChart("Latency", s, duration, roundDuration,
			metric{"p50", "info", func(p point) *float64 { return p.P50Seconds }},
			metric{"p95", "good", func(p point) *float64 { return p.P95Seconds }},
			metric{"p99", "warn", func(p point) *float64 { return p.P99Seconds }}),
		newChart("Errors", s, decimal, func(n float64) float64 { return roundUp(max(n, 2)) },
			metric{"Failed", "bad", func(p point) *float64 { return p.Failed }},
			metric{"Retried", "warn", func(p point) *float64 { return p.Retried }}),
	}
}

func newChart(title string, s ops.Series, format func(float64) string, round func(float64) float64, metrics ...metric) chart {
	c, top := chart{Title: title, Empty: true}, 0.0
	step := chartWidth / float64(len(s.Points)-1)
	for i, p := range s.Points {
		text := p.Time.UTC().Format(time.TimeOnly + " MST")
		for _, m := range metrics {
			if value := m.value(p); value != nil {
				c.Empty, top = false, max(top, *value)
				text += "\n" + m.name + " " + format(*value)
			}
		}
		c.Columns = append(c.Columns, column{fmt.Sprintf("%.1f", (float64(i)-0.5)*step), fmt.Sprintf("%.1f", step), text})
	}
	top = round(top * 1.05)
	c.YTicks = []string{format(top), format(top / 2), "0"}
	c.XTicks = []string{ago(s.Points[0].Time), ago(s.Points[len(s.Points)/2].Time), ago(s.Points[len(s.Points)-1].Time)}
	for _, m := range metrics {
		stroke, area := m.paths(s.Points, step, top)
		c.Lines = append(c.Lines, line{m.name, m.class, measured(m.value(s.Total), format), stroke, area})
	}
	return c
}

// paths returns the line and the area below it. An unmeasured step is a gap.
func (m metric) paths(points []point, step, top float64) (stroke, area string) {
	var run []string
	for i, p := range points {
		value := m.value(p)
		if value == nil {
			continue
		}
		run = append(run, fmt.Sprintf("%.1f,%.1f", float64(i)*step, chartHeight*(1-*value/top)))
		if i+1 == len(points) || m.value(points[i+1]) == nil {
			path := "M" + strings.Join(run, " ")
			stroke += path + "h0" // draws a single point as a dot
			area += fmt.Sprintf("%sV%gH%.1fZ", path, chartHeight, float64(i+1-len(run))*step)
			run = nil
		}
	}
	return stroke, area
}

// roundUp returns a round number of at least n, whose half is also round.
func roundUp(n float64) float64 {
	if n <= 0 {
		return 1
	}
	step := 2 * math.Pow(10, math.Floor(math.Log10(n)))
	return math.Ceil(n/step) * step
}

func roundDuration(seconds float64) float64 {
	for _, unit := range []float64{86400, 3600, 60} {
		if seconds > unit {
			return roundUp(seconds/unit) * unit
		}
	}
	return roundUp(seconds)
}
