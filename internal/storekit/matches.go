package storekit

import (
	"encoding/json"
	"fmt"

	"github.com/outrider-dev/outrider/internal/buildinfo"
	"github.com/outrider-dev/outrider/store"
)

// releaseKey is the member of StoredMatches that has the relay's release. It is not the name of a
// destination, so relays of 0.10.0 ignore it. A column of its own would require a migration, and a
// migration must already know the releases of the running relays.
const releaseKey = "@release"

// StoredMatches returns the value of the column matches in a relay's row. It is a JSON object with
// the match expression of each destination that has one, and with the relay's release.
func StoredMatches(p store.JoinParams) string {
	matches := map[string]string{releaseKey: buildinfo.Release}
	for _, d := range p.Destinations {
		if d.Match != nil {
			matches[d.Name] = *d.Match
		}
	}
	text, _ := json.Marshal(matches) // strings always encode
	return string(text)
}

// ReleaseOf returns the release in a relay's StoredMatches, or "" for a relay of 0.10.0.
func ReleaseOf(stored string) string {
	var matches map[string]string
	_ = json.Unmarshal([]byte(stored), &matches) // that relay can have stored nothing
	return matches[releaseKey]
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
	delete(matches, releaseKey)
	for destination, match := range matches {
		r.Matches = append(r.Matches, store.RelayMatch{Destination: destination, Match: match, Serving: serving})
	}
	return nil
}
