package cli

import (
	"fmt"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// fromWarnings reports the destinations that exclude existing events by default.
func fromWarnings(cfg *config.Config) []string {
	var out []string
	for _, s := range cfg.Sources {
		for _, d := range cfg.Destinations {
			if d.Source == s.Name && s.UsesFrom() && d.From == "now" && !cfg.HasFrom(d) {
				out = append(out, fmt.Sprintf("destination %s does not set from, so events written before its first run are not sent; "+
					"set from: earliest to send them, or from: now to exclude them", d.Name))
			}
		}
	}
	return out
}

// excludedWarnings reports excluded events and how to send them, unless the
// configuration asks for them to be excluded.
func (c *statusCmd) excludedWarnings(a *app, source string, s ops.SourceStatus) []string {
	intended := map[string]bool{}
	if c.File != "" {
		for _, d := range a.config.Destinations {
			if d.Source == source {
				intended[d.Name] = d.From == "now" && a.config.HasFrom(d)
			}
		}
	}
	var out []string
	for _, d := range s.Destinations {
		if d.Excluded.N == 0 || intended[d.Name] {
			continue
		}
		how := "all stored events, including those already published or skipped, stop the relays, set from: earliest " +
			"and start them again after: outrider retire " + quote(d.Name) + " --yes" + a.flags
		if d.IncludeSQL != "" {
			how = "them, stop the relays and start them again after this SQL: " + d.IncludeSQL
		}
		out = append(out, fmt.Sprintf("%s: %s EXCLUDED (%s, not sent). With from: now this is intended. To send %s",
			d.Name, count(d.Excluded), store.ReasonBeforeStart, how))
	}
	return out
}

// expiredWarnings reports the rows that have passed their deadline.
func expiredWarnings(s ops.SourceStatus, flags string) (warnings []string) {
	for _, d := range s.Destinations {
		if d.Expired.N > 0 {
			warnings = append(warnings, fmt.Sprintf("%s: %s expired (past expires_at, not sent). Retention keeps these rows until you discard them: "+
				"outrider discard --where state:expired --dry-run%s", d.Name, count(d.Expired), flags))
		}
	}
	return warnings
}
