package adopt

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// statusVocabulary maps the words of status values to states, or to "not", "to" or "filler".
var statusVocabulary = synonyms(
	"pending new ready created scheduled waiting wait awaiting available init initial initialized queued todo incomplete",
	"publishing processing progress sending locked running claimed flight dispatching delivering relaying leased",
	"published completed complete done sent succeeded succeed success successful processed delivered finished dispatched relayed produced",
	"failed fail failure error errored dead dlq discarded unsuccessful",
	"not un false", "to be for",
	"filler send publish process dispatch delivery relay in letter lettered permanent permanently event message outbox status kafka broker mq",
)

// stateOf returns the state that a status value such as SEND_SUCCESS or NotPublished denotes, or "".
func stateOf(value string) string {
	tokens := tokenize(value, statusVocabulary)
	has := func(token string) bool { return slices.Contains(tokens, token) }
	switch {
	case len(tokens) == 0, has(unknownToken):
		return ""
	case has("not"):
		if has("published") {
			return "pending"
		}
		return ""
	case has("failed"):
		return "failed"
	case has("pending"), tokens[0] == "to":
		return "pending"
	case has("published"):
		return "published"
	case has("publishing"):
		return "publishing"
	}
	return ""
}

// legendEntry matches an item of a comment such as "0: pending, 1 = sent".
var legendEntry = regexp.MustCompile(`(?:^|[\s,;:(/|])(-?\d+|[A-Z])\s*[:=-]\s*([A-Za-z_]+(?: [A-Za-z_]{2,})*)`)

// legend returns, by state, the codes that a column's comment explains.
func (l *look) legend(column string) map[string]string {
	var comment []string // without it, the other evidence decides
	switch l.dialect {
	case outrider.Postgres:
		comment, _ = l.list(`select col_description(attrelid, attnum) from pg_attribute where attrelid = to_regclass(` + l.text(l.table) + `) and attname = ` + l.text(column))
	case outrider.MySQL:
		comment, _ = l.list(`select column_comment from information_schema.columns where table_schema = ` + l.schema + ` and table_name = ` + l.text(l.bare) + ` and column_name = ` + l.text(column))
	}
	codes := map[string]string{}
	for _, entry := range legendEntry.FindAllStringSubmatch(strings.Join(comment, ""), -1) {
		state := stateOf(entry[2])
		codes[state] = cmp.Or(codes[state], entry[1])
	}
	return codes
}

// valuesOf returns the distinct sampled values of a column, without NULL.
func (l *look) valuesOf(column string) []string {
	groups := l.sampled.groupBy(column)
	delete(groups, "")
	return slices.Sorted(maps.Keys(groups))
}

// decode fills in the states of values that have no meaning as words, such as 2 or S. It reports
// whether it found the value of delivered rows.
func (l *look) decode(s *rowstore.Status, times []rowstore.Column, remarks map[string]string) bool {
	if codes := l.legend(s.Column); codes["pending"] != "" && codes["published"] != "" {
		s.Pending, s.Publishing, s.Published, s.Failed = codes["pending"], codes["publishing"], codes["published"], codes["failed"]
		remarks["pending"], remarks["published"] = "from the column's comment", "from the column's comment"
		return true
	}
	for _, c := range times {
		timed := slices.DeleteFunc(l.valuesOf(s.Column), func(value string) bool { return l.rowsWithStatus(s.Column, value).countSet(c.Name) == 0 })
		if len(timed) != 1 || timed[0] == s.Pending || !mayBePending(timed[0]) || l.notDeliveryTime(c) != "" {
			continue
		}
		if rows := l.rowsWithStatus(s.Column, timed[0]); rows.countSet(c.Name) == len(rows) {
			s.Published, remarks["published"] = timed[0], "exactly these rows have "+c.Name
			return true
		}
	}
	return false
}

// inferFlag maps a column with two values. It reports false if the column may have more.
func (l *look) inferFlag(c *rowstore.Column, first string, values []string, times []rowstore.Column) bool {
	pairs := [][2]string{{"0", "1"}}
	if isText(*c) {
		if statusRole.names(c.Name) && len(values) < 2 { // N may stand for "new"
			return false
		}
		pairs = [][2]string{{"N", "Y"}, {"n", "y"}, {"0", "1"}, {"false", "true"}}
	} else if c.Is("truth") {
		pairs, first, values = [][2]string{{"false", "true"}}, "", l.valuesOf(c.Name)
	}
	i := slices.IndexFunc(pairs, func(pair [2]string) bool {
		return (first == "" || first == pair[0]) && !slices.ContainsFunc(values, func(value string) bool { return !slices.Contains(pair[:], value) })
	})
	if i < 0 || isText(*c) && first == "" && len(values) == 0 {
		return false
	}
	s := &rowstore.Status{Column: c.Name, Pending: pairs[i][0], Published: pairs[i][1]}
	why, remarks := "a flag that marks delivered rows", map[string]string{}
	switch initial := strings.ToLower(l.defaultOf(c.Name)); {
	case pendingFlagRole.names(c.Name):
		s.Pending, s.Published, why = s.Published, s.Pending, "a flag that marks pending rows"
	case initial == "true", initial == "1", initial == "b'1'":
		s.Pending, s.Published, why = "", "", "the flag is set by default, so its meaning is unclear"
	case c.Is("truth") && l.unset(c.Name) && !slices.Contains(values, "false") && initial != "false" && initial != "0":
		s.Pending, why = "", why+"; some rows are NULL and none is false"
		remarks["pending"] = l.proposePending(s, []string{`"NULL"`}, times)
	}
	l.state(s, why, remarks)
	return true
}

// inferCodes maps a boolean or numeric status. first is the column's default.
func (l *look) inferCodes(c *rowstore.Column, first string, values []string, times []rowstore.Column) {
	s, remarks := &rowstore.Status{Column: c.Name, Pending: first}, map[string]string{}
	if first != "" {
		remarks["pending"] = "the column default"
	}
	decoded := l.decode(s, times, remarks)
	plainFlag := !decoded || c.Is("truth") && !statusRole.names(c.Name) || s.Published == "1" && s.Failed == ""
	if plainFlag && l.inferFlag(c, first, values, times) {
		return
	}
	if c.Is("truth") && s.Pending == "" && len(l.valuesOf(c.Name)) <= 2 {
		s.Pending = map[string]string{"true": "false", "false": "true"}[s.Published]
	}
	if s.Pending == "" && s.Published != "" {
		backlog := slices.DeleteFunc(slices.Clone(values), func(value string) bool {
			return value == s.Published || !l.isBacklog(l.rowsWithStatus(c.Name, value), l.rowsWithStatus(c.Name, s.Published), times)
		})
		if len(backlog) == 1 {
			s.Pending, remarks["pending"] = backlog[0], "found only in the newest rows"
		}
	}
	if s.Pending == "" && s.Published != "0" && slices.Contains(values, "0") {
		s.Pending, remarks["pending"] = "0", "assumed"
	}
	if s.Pending != "" && s.Published == "" {
		l.proposePublished(s, remarks)
	}
	l.state(s, "values found: "+strings.Join(values, ", ")+"; verify their meaning, and add publishing and failed if the application uses them", remarks)
}

// proposePublished takes the value that most rows end with, if newer rows are pending.
func (l *look) proposePublished(s *rowstore.Status, remarks map[string]string) {
	const minRows = 10
	pending := l.rowsWithStatus(s.Column, s.Pending)
	for _, value := range l.valuesOf(s.Column) {
		rows := l.rowsWithStatus(s.Column, value)
		dominant := value != s.Pending && len(rows) >= minRows && 5*len(rows) >= 4*(len(l.sampled)-len(pending))
		if dominant && 2*rows.countSet(l.columnFor(errorRole)) < len(rows) && l.isBacklog(l.unattempted(pending), rows, nil) {
			s.Published, remarks["published"] = value, "assumed: most older rows have this value"
		}
	}
}
