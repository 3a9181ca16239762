// Package patient is the profile of every relay and daemon in a test whose subject is not time.
//
// It raises the limits that a slow machine exceeds: lease_ttl, which also limits each call of the store, and
// settle_timeout. A setting that the test makes itself is kept. grace stays short, because it paces acquisition;
// test builds raise the timeout of a renewal instead (see ctxtime.Limit).
package patient

import (
	"cmp"
	"regexp"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/relay"
)

const limit = time.Minute

// Relay returns c with the profile.
func Relay(c relay.Config) relay.Config {
	c.LeaseTTL, c.SettleTimeout = cmp.Or(c.LeaseTTL, limit), cmp.Or(c.SettleTimeout, limit)
	return c
}

// relayKey matches the top-level relay mapping. The groups are its indentation, unless it has braces, and its keys.
var relayKey = regexp.MustCompile(`(?m)^relay: *(?:\{|(?:#.*)?\n( +))(.*(?:\n +.*)*)`)

// YAML returns the text of a configuration file with the profile. If the file has no relay key, one is appended.
func YAML(text string) string {
	at := relayKey.FindStringSubmatchIndex(text)
	if at == nil {
		return YAML(strings.TrimSuffix(text, "\n") + "\nrelay: {}\n")
	}
	separator := ", "
	if at[2] >= 0 {
		separator = "\n" + text[at[2]:at[3]]
	}
	before, after := text[:at[4]], text[at[4]:]
	for _, key := range []string{"lease_ttl: ", "settle_timeout: "} {
		if !strings.Contains(text[at[4]:at[5]], key) {
			before += key + limit.String() + separator
		}
	}
	return before + after
}
