package cli

import (
	"fmt"

	"github.com/outrider-dev/outrider/internal/config"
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
