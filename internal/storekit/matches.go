package storekit

import (
	"database/sql"
	"encoding/json"
	"fmt"

	"github.com/outrider-dev/outrider/store"
)

// StoredMatches is the column matches of a relay's row, as MatchesSQL reads it. It holds a JSON
// object with the match expression of each destination.
//
// An optional migration adds the column, and can be applied or reverted while relays run. A relay
// therefore inserts its row without the column, and writes it in any renewal that finds it NULL.
type StoredMatches struct{ sql.NullString }

// MatchesSQL returns the expression that reads StoredMatches for the row of table that has the
// given alias. key is the table's primary key. If the table lacks the column, its name refers to
// the enclosing query, and the result is an empty string.
func MatchesSQL(table, alias, key string) string {
	return `(select (select matches from ` + table + ` same where same.` + key + ` = ` + alias + `.` + key + `) from (select '' as matches) absent)`
}

// ToWrite returns the value that a relay must store in its own row, or "" if there is none.
func (s StoredMatches) ToWrite(p store.JoinParams) string {
	if s.Valid {
		return ""
	}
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

// AddTo adds the matches of another relay to a renewal. serving is as in store.RelayMatch.
func (s StoredMatches) AddTo(r *store.Renewal, serving bool) error {
	if s.String == "" {
		return nil
	}
	var matches map[string]string
	if err := json.Unmarshal([]byte(s.String), &matches); err != nil {
		return fmt.Errorf("decode the matches of another relay: %w", err)
	}
	for destination, match := range matches {
		r.Matches = append(r.Matches, store.RelayMatch{Destination: destination, Match: match, Serving: serving})
	}
	return nil
}
