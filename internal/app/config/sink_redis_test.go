package config

import (
	"os"
	"testing"
)

func TestRedisURLStatesReplicas(t *testing.T) {
	t.Parallel()
	for query, c := range map[string]struct {
		valid, stated bool
		replicas      int
	}{"": {true, false, 0}, "?replicas=0": {true, true, 0}, "?replicas=2": {true, true, 2}, "?replicas=-1": {}, "?0": {}, "?db=1": {}} {
		text, _, err := Starter(StarterOptions{File: "f", DB: "sqlite:x", To: "redis://h:1/orders" + query, Source: "s", Destination: "d"})
		if (err == nil) != c.valid {
			t.Errorf("%q: %v", query, err)
		}
		if err != nil {
			continue
		}
		file, err := Parse("f", text, os.LookupEnv)
		if err != nil {
			t.Fatal(err)
		}
		if d := file.Destinations[0]; d.Redis.HasReplicas != c.stated || d.Redis.Replicas != c.replicas || d.To.String() != "orders" {
			t.Errorf("%q: init writes\n%s", query, text)
		}
	}
}
