package config

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/route"
)

// DeclaredTypes are the event types for which the application has code. ops.Listener documents the fields.
type DeclaredTypes struct {
	Types  []string
	Starts []ops.TypeStart
}

// ListenersOf returns the destinations of a source that have DeclaredTypes.
func (c *Config) ListenersOf(s Source) (listeners []ops.Listener) {
	for _, d := range c.DestinationsOf(s.Name) {
		if d.Declared != nil {
			listeners = append(listeners, ops.Listener{Destination: d.Name, Types: d.Declared.Types, Starts: d.Declared.Starts,
				Match: d.Match, SkipsFailures: d.Order == "skip"})
		}
	}
	return listeners
}

// TypeMatch returns the match for exactly these types. The text is the same for any order of
// the types, because relays compare their matches as text.
func TypeMatch(types []string) string {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`)
	values := slices.Compact(slices.Sorted(slices.Values(types)))
	for i, name := range values {
		if name == "" || strings.ContainsAny(name, "\"\\*, \t\r\n") {
			values[i] = `"` + escape.Replace(name) + `"`
		}
	}
	return "type:" + strings.Join(values, ",")
}

// LiteralTypes returns names in the syntax of ops.Listener.Types. An empty list stands for every type.
func LiteralTypes(names []string) []string {
	var match route.Match
	if len(names) > 0 {
		match, _ = route.ParseMatch(TypeMatch(names)) // every name is quoted as needed
	}
	return match.Types()
}
