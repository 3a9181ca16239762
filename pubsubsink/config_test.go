package pubsubsink

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/sink"
)

func TestAddress(t *testing.T) {
	t.Parallel()
	for expected, cfg := range map[string]Config{
		"pubsub.googleapis.com:443":          {},
		"us-east1-pubsub.googleapis.com:443": {Region: "us-east1"},
		"private.example:443":                {Endpoint: "private.example:443"},
		"localhost:8085":                     {Emulator: "localhost:8085"},
	} {
		if got := cfg.address(); got != expected {
			t.Errorf("got %s, want %s", got, expected)
		}
	}
}

func TestInvalidConfig(t *testing.T) {
	t.Parallel()
	for problem, cfg := range map[string]Config{
		"Project is":           {Project: "projects/shop", DefaultCredentials: true},
		"global endpoint":      {Project: "shop", DefaultCredentials: true},
		"exactly one of":       {Project: "shop"},
		"Emulator is required": {Project: "shop", Emulator: "h:1", CredentialsFile: "key.json"},
		"Region is":            {Project: "shop", DefaultCredentials: true, Region: "example.com/us-east1"},
		"Endpoint is":          {Project: "shop", DefaultCredentials: true, Endpoint: "https://h"},
		"Region, Endpoint and": {Project: "shop", DefaultCredentials: true, Region: "us-east1", Endpoint: "h:1"},
		"Emulator and TLS":     {Project: "shop", Emulator: "h:1", TLS: &sink.TLS{}},
		"MaxInFlight is":       {Project: "shop", Emulator: "h:1", MaxInFlight: -1},
		"Timeout is":           {Project: "shop", Emulator: "h:1", Timeout: 1},
		"invalid name":         {Project: "shop", Emulator: "h:1", Topics: rules(t, "1st")},
	} {
		if _, err := New(cfg); err == nil || !strings.Contains(err.Error(), problem) {
			t.Errorf("got %v, want %q", err, problem)
		}
	}
}
