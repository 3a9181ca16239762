package ops

import (
	"fmt"
	"regexp"
	"strings"
)

// otherTarget reports a running process whose target is known to differ from the configured one.
func (s settingsInUse) otherTarget(p processSettings) (Finding, bool) {
	if s.tasks && !httpOrigin.MatchString(p.Target) { // an embedded worker does not report its URL
		return Finding{}, false
	}
	for _, c := range s.configured {
		if c.Destination != p.Destination || c.Type != p.Type || mayStandFor(c.Target, p.Target) || mayStandFor(p.Target, c.Target) {
			continue
		}
		f := Finding{Code: "relays-differ", Destination: p.Destination, Relay: p.process, Target: p.Target,
			Message: fmt.Sprintf("the target of %s is %s in the running process %s, but %s in this configuration", p.Destination, p.Target, p.process, c.Target),
			Remedy:  "if this configuration is the correct one, reload or restart " + p.process + " with it"}
		f.Fix = f.Remedy + "; then replay what the correct target has missed"
		return f, true
	}
	return Finding{}, false
}

// otherTargetSentence is the message of otherTarget as a further sentence, or empty.
func (s settingsInUse) otherTargetSentence(destination, rowType string) string {
	for _, p := range s.of(destination, rowType) {
		if f, differs := s.otherTarget(p); differs {
			return " Now " + f.Message + "."
		}
	}
	return ""
}

// mayStandFor reports whether two targets can be equal. Each process hides only the secrets
// that it can read, so a hidden part of a matches any text.
func mayStandFor(a, b string) bool {
	if strings.HasPrefix(a, "log:") { // the path depends on the working directory
		return strings.HasPrefix(b, "log:")
	}
	pattern := strings.ReplaceAll(regexp.QuoteMeta(a), `\[redacted\]`, ".*")
	matches, err := regexp.MatchString("^"+pattern+"$", b)
	return a == "" || matches || err != nil
}

// httpOrigin matches the start of a URL whose host is not a template.
var httpOrigin = regexp.MustCompile(`(?i)^(https?://[^/?#{]+)(?:[/?#]|$)`)

// hasOneEndpoint reports whether all deliveries of a destination, or all tasks, are known to use the
// same address. Otherwise a success can be that of another host or broker.
func (s settingsInUse) hasOneEndpoint(destination string) bool {
	endpoints := map[string]bool{}
	for _, p := range s.of(destination, "") {
		for target := range strings.SplitSeq(p.Target, ", ") {
			if origin := httpOrigin.FindStringSubmatch(target); origin != nil {
				target = origin[1]
			} else if !s.tasks || target == "" {
				return false
			}
			endpoints[target] = true
		}
	}
	return len(endpoints) == 1
}
