package config

import "testing"

func TestUnknownOnUpdateZoneIsAWarning(t *testing.T) {
	t.Parallel()
	for zone, want := range map[string]int{"server": 0, "utc": 0, "-03:30": 0, "Asia/Seoul": 0, "Nope": 1, "+25:00": 1, "9": 1} {
		c, err := Parse("outrider.yaml", []byte(`sources: [{name: a, mysql: {dsn: "mysql://db/shop"}, table: {name: t, payload: p, on_update_zone: "`+zone+`"}}]
destinations: [{name: b, log: {}}]`), nil)
		if err != nil {
			t.Fatal(err)
		}
		k := startupChecker{&report{Config: c}, &advisor{Config: c}}
		k.mapping("sources[0].table", c.Sources[0])
		if len(k.advice.warnings) != want {
			t.Errorf("%s has the warnings %v, want %d", zone, k.advice.warnings, want)
		}
	}
}
