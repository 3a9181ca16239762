package taskcost_test

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/outrider-dev/outrider/internal/taskkit/taskcost"
	"github.com/outrider-dev/outrider/internal/testkit/vectors"
)

type costVectors struct {
	Pattern string
	Reports []struct {
		Name    string
		Reports []any
		Cost    *float64
		Ignored int
	}
	Headers []struct {
		Header string
		Cost   *float64
	}
}

func load(t *testing.T) costVectors {
	t.Helper()
	file := vectors.Load[costVectors](t, "../../..", "costs.json")
	if len(file.Reports) == 0 || len(file.Headers) == 0 {
		t.Fatal("costs.json lacks a list")
	}
	return file
}

func expect(t *testing.T, name string, got taskcost.Report, cost *float64, ignored bool) {
	t.Helper()
	want := taskcost.Report{Invalid: got.Invalid}
	if cost != nil {
		want.Cost, want.Valid = *cost, true
	}
	if got != want || (got.Invalid != "") != ignored {
		t.Errorf("%q: got %+v, want %+v; an ignored report is expected: %t", name, got, want, ignored)
	}
}

func TestHeaderVectors(t *testing.T) {
	t.Parallel()
	file := load(t)
	pattern := regexp.MustCompile(file.Pattern)
	for _, c := range file.Headers {
		var meter taskcost.Meter
		meter.AddHeader(c.Header)
		expect(t, c.Header, meter.Report(), c.Cost, c.Cost == nil)

		// The clients check their headers with the pattern, so it must accept only what the worker does.
		value, err := strconv.ParseFloat(c.Header, 64)
		if valid := pattern.MatchString(c.Header) && err == nil && value <= taskcost.Max; valid != (c.Cost != nil) {
			t.Errorf("%q: the pattern disagrees with the worker", c.Header)
		}
	}
}

// number converts a report to Go's only type of report. It returns -1 for null, a boolean or a string.
func number(report any) float64 {
	switch v := report.(type) {
	case float64:
		return v
	case map[string]any:
		for _, member := range v {
			text, _ := member.(string)
			value, _ := strconv.ParseFloat(text, 64) // out of range, it is infinite
			return value
		}
	}
	return -1
}

func TestReportVectors(t *testing.T) {
	t.Parallel()
	for _, c := range load(t).Reports {
		var meter taskcost.Meter
		for _, report := range c.Reports {
			meter.Add(number(report))
		}
		got := meter.Report()
		got.Cost = min(got.Cost, taskcost.Max) // only a header limits the sum
		expect(t, c.Name, got, c.Cost, c.Ignored > 0)
	}
}
