package config

import (
	"strings"
	"testing"
)

func parseCaptured(source string) (*Config, error) {
	text := "sources: [{name: shop, " + source + "}]\ndestinations: [{name: a, log: {}}, {name: b, log: {}, from: now}]"
	return Parse("outrider.yaml", []byte(text), func(string) (string, bool) { return "", false })
}

func TestCapture(t *testing.T) {
	const postgres, table = `postgres: {dsn: "postgres://db/shop"}, `, "table: {name: app}, "
	c, err := parseCaptured(postgres + table + "capture: log")
	if err != nil {
		t.Fatal(err)
	}
	if s := c.Sources[0]; s.Table != nil || s.Captured.Name != "app" || c.Destinations[0].From == "now" || c.Destinations[1].From != "now" {
		t.Errorf("configuration = %+v", c)
	}
	for source, want := range map[string]string{
		postgres + "capture: log":                                                     "requires a table mapping",
		postgres + table + "capture_options: {start: now}":                            "has no effect",
		postgres + table + "capture: log, capture_options: {start: slot}":             "requires the keys",
		postgres + table + "capture: log, capture_options: {slot: A-B}":               "lowercase",
		postgres + table + "capture: trigger, capture_options: {slot: a}":             "require capture: log",
		postgres + "capture: log, table: {name: app, delivered: note}":                "table.delivered",
		postgres + "capture: log, table: {name: app, where: a}":                       "table.where: cannot be used with capture",
		postgres + "capture: log, table: {name: app, expires_at: a}":                  "table.expires_at: cannot be used with capture",
		postgres + "capture: trigger, table: {name: app, created_at: a, min_age: 1s}": "table.min_age: cannot be used with capture",
		postgres + "capture: trigger, table: {name: app, on_delivery: {a: b}}":        "table.on_delivery: cannot be used with capture",
		table + "sqlite: {path: app.db}, capture: trigger":                            "SQLite",
		table + `mysql: {dsn: "mysql://user@db/shop"}, capture: log`:                  "use trigger",
	} {
		if _, err := parseCaptured(source); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error = %v, want %q", source, err, want)
		}
	}
}
