package config

import (
	"errors"
	"testing"
	"time"
)

func TestDurationsWithDays(t *testing.T) {
	parse := func(text string) (*Config, error) {
		return Parse("outrider.yaml", []byte(minimal("  log: {}\n  retry: {max_age: "+text+"}\n")), environment)
	}
	for text, hours := range map[string]time.Duration{"14d": 336, "1.5d": 36, "1d12h": 36, "0d1h": 1, "2h": 2, "106751d": 106751 * 24} {
		if c, err := parse(text); err != nil {
			t.Errorf("%s: %v", text, err)
		} else if got := c.Destinations[0].Retry.MaxAge; got/time.Hour != hours || got%time.Hour != 0 {
			t.Errorf("%s is %v", text, got)
		}
	}
	// 213504d would overflow to 25 minutes.
	for _, text := range []string{"d", "14", "-1d", "1d-1h", "1d1", "1d1d", "1h1d", "14days", "106751d24h", "213504d"} {
		if _, err := parse(text); err == nil {
			t.Errorf("%s was accepted", text)
		}
	}
}

func TestInvalidRetentionNamesTheKey(t *testing.T) {
	for block, key := range map[string]string{
		`{}`:                                "",
		`{archive: {dir: old}}`:             "",
		`{published: 0d}`:                   ".published",
		`{published: 14}`:                   ".published",
		`{failed: 14d}`:                     ".failed",
		`{published: 1d, payloads: 24h}`:    ".payloads",
		`{published: 1d, archive: }`:        ".archive",
		`{tasks: {}}`:                       ".tasks",
		`{tasks: {done: 1d, payloads: 2d}}`: ".tasks.payloads",

		`{inbox: 1d, blackouts: [{from: "09:00", to: "18:00"}]}`:                 ".blackouts[0].zone",
		`{inbox: 1d, blackouts: [{from: "09:00", to: "25:00", zone: UTC}]}`:      ".blackouts[0]",
		`{inbox: 1d, blackouts: [{from: "09:00", to: "18:00", zone: Atlantis}]}`: ".blackouts[0]",
	} {
		file := "sources: [{name: shop, sqlite: {path: a.db}, retention: " + block + "}]\ndestinations: [{name: out, log: {}}]\n"
		_, err := Parse("outrider.yaml", []byte(file), environment)
		var invalid *Error
		if !errors.As(err, &invalid) || len(invalid.Problems) != 1 || invalid.Problems[0].Path != "sources[0].retention"+key {
			t.Errorf("%s: want one problem at retention%s, got %v", block, key, err)
		}
	}
}
