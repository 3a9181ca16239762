// Package patient is the profile of every relay and daemon in a test whose subject is not time.
//
// It raises the limits that a slow machine exceeds: lease_ttl, which also limits each call of the store, and
// settle_timeout. A setting that the test makes itself is kept. grace stays short, because it paces acquisition;
// test builds raise the timeout of a renewal instead (see ctxtime.Limit).
package patient

import (
	"cmp"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/relay"
)

const limit = time.Minute

// disabled reports whether make test-timed is repeating a test with the default settings.
func disabled() bool {
	shipped := os.Getenv("OUTRIDER_TEST_SHIPPED") != ""
	if shipped && ctxtime.Limit(0) != 0 {
		panic("OUTRIDER_TEST_SHIPPED is set, but this build has raised time limits")
	}
	return shipped
}

// Relay returns c with the profile.
func Relay(c relay.Config) relay.Config {
	if disabled() {
		return c
	}
	c.LeaseTTL, c.SettleTimeout = cmp.Or(c.LeaseTTL, limit), cmp.Or(c.SettleTimeout, limit)
	return c
}

// relayKey matches the top-level relay mapping. The groups are its indentation, unless it has braces, and its keys.
var relayKey = regexp.MustCompile(`(?m)^relay: *(?:\{|(?:#.*)?\n( +))(.*(?:\n +.*)*)`)

// YAML returns the text of a configuration file with the profile. If the file has no relay key, one is appended.
func YAML(text string) string {
	if disabled() {
		return text
	}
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
