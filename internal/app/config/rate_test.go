package config

import (
	"slices"
	"strings"
	"testing"
)

func TestPrintedRatesGetTheRightText(t *testing.T) {
	for setting, want := range map[string]string{
		`rate: "200,000/m"`:                 `the separator ","; write 200000/m`,
		`rate: 200,000/m`:                   `rate: is "200,000/m"; a number cannot contain the separator ","; write 200000/m`,
		`rate: 1,000,000/d, prefetch: 1`:    `write 1000000/d`,
		`rate: 1 000/h`:                     `the separator " "; write 1000/h`,
		`rate: 1.000.000/d`:                 `write 1000000/d`,
		`rate: 0,5/s`:                       `the decimal separator is a dot; write 0.5/s`,
		`rate: 200k/m`:                      `the suffix "k"; write 200000/m`,
		`rate: 5000 rpm`:                    `"rpm" is not a unit; write 5000/m`,
		`rate: 10 QPS`:                      `write 10/s`,
		`rate: 1000/hr`:                     `"hr" is not a unit; write 1000/h`,
		`rate: 5/S`:                         `"S" is not a unit; write 5/s`,
		`rate: 5 req/s`:                     `only a number can precede the slash; write 5/s`,
		`rate: 100 requests per 15 minutes`: `write 100/15m`,
		`rate: 100/15min`:                   `write 100/15m`,
		`rate: 5/month`:                     `the unit s, m, h or d`,
		`rate: 5/0s`:                        `expected a rate`,
		`rate: 200.000/m`:                   `write 200000/m or 200/m`,
		`types: [{name: A, group_rate: 1.500/h}]`:     `write 1500/h or 1.5/h`,
		`instance_rate: 5,000`:                        `write 5000 with a unit`,
		`cost: {rate: 200000, estimate: 1}`:           `the unit is missing; write 200000/m`,
		`cost: {rate: 2M TPM, estimate: 1}`:           `write 2000000/m`,
		`cost: {rate: 200,000/m, estimate: 1}`:        `write 200000/m`,
		`cost: {rate: 200000/m, estimate: 1,500}`:     `estimate: is "1,500"; a number cannot contain the separator ","; write 1500`,
		`cost: {estimate: 1.500, rate: 200000/m}`:     `write 1500 or 1.5`,
		`cost: {estimate: 12,000,000, rate: 20000/s}`: `write 12000000`,
	} {
		if _, err := parseWorker("", workerURL+", "+setting, ""); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "unknown key") {
			t.Errorf("%s: got %v, want %s", setting, err, want)
		}
	}
}

func TestRatesKeepTheirText(t *testing.T) {
	for text, want := range map[string]Rate{
		"30000/m": {500, "30000/m"}, "60 / min": {1, "60/min"}, "90/15m": {0.1, "90/15m"}, "5": {5, "5/s"},
		"16.667": {16.667, "16.667/s"}, "0.250/s": {0.25, "0.250/s"},
	} {
		var got Rate
		if err := got.UnmarshalText([]byte(text)); err != nil || got != want {
			t.Errorf("%s: got %#v, %v", text, got, err)
		}
	}
	if c, err := parseWorker("", `url: "https://example.com/",concurrency: 2,prefetch: 3, http: {success: [200,204]}`, ""); err != nil || len(c.Workers[0].HTTP.Success) != 2 {
		t.Errorf("commas without spaces: %v", err)
	}
}

func TestLimitsAreStatedInWords(t *testing.T) {
	c, err := parseWorker("", workerURL+`, concurrency: 8, every: 90s, rate: 30000/m, cost: {rate: 200000/min, estimate: 1500},
    types: [{name: A, group_concurrency: 1, group_rate: 100/15m, cost: {estimate: 0}}]`, "")
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"concurrency: at most 8 tasks run at once in each instance",
		"every: each slot stays idle for 1 minute 30 seconds after a task",
		"rate: tasks start evenly, at most 30,000 per minute across all instances",
		"cost: tasks use at most 200,000 per minute across all instances, and each start is charged 1,500, which allows about 133 per minute",
		"group_concurrency of type A: at most 1 task runs at once in each group",
		"group_rate of type A: tasks start evenly, at most 100 per 15 minutes in each group",
		"cost of type A: nothing is charged",
	}
	if got := c.Workers[0].Limits(); !slices.Equal(got, want) {
		t.Errorf("got:\n%s", strings.Join(got, "\n"))
	}
}
