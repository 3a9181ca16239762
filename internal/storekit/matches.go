package storekit

import (
	"encoding/json"
	"fmt"

	"github.com/outrider-dev/outrider/store"
)

// StoredMatches returns the value of the column matches in a relay's row. It is a JSON object with
// the match expression of each destination, or "" if no destination has one.
func StoredMatches(p store.JoinParams) string {
	matches := map[string]string{}
	for _, d := range p.Destinations {
		if d.Match != nil {
			matches[d.Name] = *d.Match
		}
	}
	if len(matches) == 0 {
		return ""
	}
	text, _ := json.Marshal(matches) // strings always encode
	return string(text)
}

// AddMatches adds the StoredMatches of another relay to a renewal. serving is as in store.RelayMatch.
func AddMatches(r *store.Renewal, stored string, serving bool) error {
	if stored == "" {
		return nil
	}
	var matches map[string]string
	if err := json.Unmarshal([]byte(stored), &matches); err != nil {
		return fmt.Errorf("decode the matches of another relay: %w", err)
	}
	for destination, match := range matches {
		r.Matches = append(r.Matches, store.RelayMatch{Destination: destination, Match: match, Serving: serving})
	}
	return nil
}
