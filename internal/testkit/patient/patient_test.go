package patient

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/relay"
)

func TestProfileKeepsTheSettingsOfATest(t *testing.T) {
	const rest = "sources: [{name: s, sqlite: {path: x}}]\ndestinations: [{name: d, log: {}}]"
	for text, own := range map[string]relay.Config{
		rest:        {},
		rest + "\n": {},
		"relay: {}\n" + strings.Replace(rest, "x}", "x}, operations: {lease_ttl: 5s}", 1): {},
		"relay: {lease_ttl: 2s}\n" + rest:                                                 {LeaseTTL: 2 * time.Second},
		"relay:\n  lease_ttl: 2s\n" + rest:                                                {LeaseTTL: 2 * time.Second},
		rest + "\nrelay: # note\n    settle_timeout: 1s\n":                                {SettleTimeout: time.Second},
	} {
		file, err := config.Parse("outrider.yaml", []byte(YAML(text)), os.LookupEnv)
		if err != nil {
			t.Fatalf("%v\n%s", err, YAML(text))
		}
		got, want := file.Relay, Relay(own)
		if got.LeaseTTL != want.LeaseTTL || got.SettleTimeout != want.SettleTimeout || max(got.LeaseTTL, got.SettleTimeout) != limit {
			t.Errorf("lease_ttl is %v and settle_timeout is %v in\n%s", got.LeaseTTL, got.SettleTimeout, YAML(text))
		}
	}
}
