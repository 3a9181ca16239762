package config

import (
	"fmt"
	"slices"
)

// HasFrom reports whether the file sets from for a destination.
func (c *Config) HasFrom(d Destination) bool {
	i := slices.IndexFunc(c.Destinations, func(x Destination) bool { return x.Name == d.Name && x.Source == d.Source })
	_, given := c.at[fmt.Sprintf("destinations[%d].from", i)]
	return given
}

// UsesFrom reports whether from has an effect. It has none where each row
// records whether it was delivered. It assumes MySQL's row layout unless the file rules that out.
func (s *Source) UsesFrom() bool {
	if t := s.Table; t != nil {
		return t.Delivered == "note" || t.Delivered == "" && t.Status == nil && t.PublishedAt == ""
	}
	return s.MySQL == nil || s.NeedsStreamLayout()
}
