package adopt

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// legendEntry matches an item of a comment such as "0: pending, 1 = sent".
var legendEntry = regexp.MustCompile(`(?:^|[\s,;:(/|])(-?\d+|[A-Z])\s*[:=-]\s*([A-Za-z_]+(?: [A-Za-z_]{2,})*)`)

// legend returns, by state, the codes that a column's comment explains.
func (si *statusInference) legend(column string) map[string]string {
	codes := map[string]string{}
	for _, entry := range legendEntry.FindAllStringSubmatch(si.table.Comment(column), -1) {
		state := stateOf(entry[2])
		codes[state] = cmp.Or(codes[state], entry[1])
	}
	return codes
}

// decode fills in the states of values that have no meaning as words, such as 2 or S. It reports
// whether it found the value of delivered rows.
func (si *statusInference) decode(s *rowstore.Status, times []rowstore.Column, remarks map[string]string) bool {
	if codes := si.legend(s.Column); codes["pending"] != "" && codes["published"] != "" {
		s.Pending, s.Publishing, s.Published, s.Failed = codes["pending"], codes["publishing"], codes["published"], codes["failed"]
		remarks["pending"], remarks["published"] = "from the column's comment", "from the column's comment"
		return true
	}
	for _, c := range times {
		timed := slices.DeleteFunc(si.table.Values(s.Column), func(value string) bool { return si.table.RowsWith(s.Column, value).CountSet(c.Name) == 0 })
		if len(timed) != 1 || timed[0] == s.Pending || !mayBePending(timed[0]) || si.evidence.notDeliveryTime(c) != "" {
			continue
		}
		if rows := si.table.RowsWith(s.Column, timed[0]); rows.CountSet(c.Name) == len(rows) {
			s.Published, remarks["published"] = timed[0], "exactly these rows have "+c.Name
			return true
		}
	}
	return false
}

// waitingFlag matches the names of flags that a publisher may clear when it has sent a row.
var waitingFlag = regexp.MustCompile(`^(?:is)?(?:active|enabled|new|open|ready|dirty|waiting|un|not|need|should|to)`)

// mayMarkPending reports whether the name or the rows contradict the usual meaning of a flag, which s holds.
func (si *statusInference) mayMarkPending(c rowstore.Column, s *rowstore.Status) bool {
	if sentFlagRole.names(c.Name) || statusRole.names(c.Name) || si.table.DefaultValue(c.Name) == s.Pending {
		return false
	}
	set, unset := si.table.RowsWith(c.Name, s.Published), si.table.RowsWith(c.Name, s.Pending)
	return waitingFlag.MatchString(plain(c.Name)) || len(set) > 0 && len(unset) > 0 && si.evidence.isBacklog(set, unset, nil)
}

// onlyFailuresWait reports whether all rows with the pending value were attempted, so that it may mean "failed".
func (si *statusInference) onlyFailuresWait(s *rowstore.Status) bool {
	rows := si.table.RowsWith(s.Column, s.Pending)
	return len(rows) > 0 && len(si.evidence.unattempted(rows)) == 0
}

// inferFlag maps a column with two values. It reports false if the column may have more. decoded
// means that a comment or a delivery time confirms the usual meaning.
func (si *statusInference) inferFlag(c rowstore.Column, first string, values []string, times []rowstore.Column, decoded bool) bool {
	pairs := [][2]string{{"0", "1"}}
	if isText(c) {
		if statusRole.names(c.Name) && len(values) < 2 { // N may stand for "new"
			return false
		}
		pairs = [][2]string{{"N", "Y"}, {"n", "y"}, {"0", "1"}, {"false", "true"}}
	} else if c.Is("truth") {
		pairs, first, values = [][2]string{{"false", "true"}}, "", si.table.Values(c.Name)
	}
	i := slices.IndexFunc(pairs, func(pair [2]string) bool {
		return (first == "" || first == pair[0]) && !slices.ContainsFunc(values, func(value string) bool { return !slices.Contains(pair[:], value) })
	})
	if i < 0 || isText(c) && first == "" && len(values) == 0 {
		return false
	}
	s := &rowstore.Status{Column: c.Name, Pending: pairs[i][0], Published: pairs[i][1]}
	why, remarks, code := "a flag that marks delivered rows", map[string]string{}, isNumber(c) && statusRole.names(c.Name)
	switch initial := strings.ToLower(si.table.Default(c.Name)); {
	case pendingFlagRole.names(c.Name):
		s.Pending, s.Published, why = s.Published, s.Pending, "a flag that marks pending rows"
	case initial == "true", initial == "1", initial == "b'1'":
		s.Pending, s.Published, why = "", "", "the flag is set by default, so its meaning is unclear"
	case si.mayMarkPending(c, s):
		s.Pending, s.Published, why = "", "", "the flag may be set in the rows that wait, so its meaning is unclear"
	case code && first == "" && !decoded && (si.draft.report.Tasks || si.onlyFailuresWait(s)):
		s.Pending, s.Published, why = "", "", "nothing shows what the numbers mean"
	case code && (!slices.Contains(values, s.Published) || si.draft.report.Tasks && !decoded): // 1 can also mark a running task
		remarks["published"] = "assumed: the usual value of a flag"
	case c.Is("truth") && si.table.HasNull(c.Name) && !slices.Contains(values, "false") && initial != "false" && initial != "0":
		s.Pending, why = "", why+"; some rows are NULL and none is false"
		remarks["pending"] = si.proposePending(s, []string{`"NULL"`}, times)
	}
	si.setStatus(s, why, remarks)
	return true
}

// inferCodes maps a boolean or numeric status. first is the column's default.
func (si *statusInference) inferCodes(c rowstore.Column, first string, values []string, times []rowstore.Column) {
	s, remarks := si.knownStatus(c.Name), map[string]string{}
	s.Pending = cmp.Or(s.Pending, first)
	if first != "" {
		remarks["pending"] = "the column default"
	}
	decoded := si.decode(s, times, remarks)
	plainFlag := !decoded || c.Is("truth") && !statusRole.names(c.Name) || s.Published == "1" && s.Failed == ""
	if plainFlag && si.inferFlag(c, first, values, times, decoded) {
		return
	}
	if c.Is("truth") && s.Pending == "" && len(si.table.Values(c.Name)) <= 2 {
		s.Pending = map[string]string{"true": "false", "false": "true"}[s.Published]
	}
	if s.Pending == "" && s.Published != "" {
		backlog := slices.DeleteFunc(slices.Clone(values), func(value string) bool {
			return value == s.Published || !si.evidence.isBacklog(si.table.RowsWith(c.Name, value), si.table.RowsWith(c.Name, s.Published), times)
		})
		if len(backlog) == 1 {
			s.Pending, remarks["pending"] = backlog[0], "found only in the newest rows"
		}
	}
	if s.Pending == "" && s.Published != "0" && slices.Contains(values, "0") {
		s.Pending, remarks["pending"] = "0", "assumed"
	}
	if s.Pending != "" && s.Published == "" {
		si.proposePublished(s, remarks)
	}
	si.setStatus(s, "values found: "+showValues(values)+"; verify their meaning, and add publishing and failed if the application uses them", remarks)
}

// proposePublished takes the value that most rows end with, if newer rows are pending.
func (si *statusInference) proposePublished(s *rowstore.Status, remarks map[string]string) {
	const minRows = 10
	pending := si.table.RowsWith(s.Column, s.Pending)
	for _, value := range si.table.Values(s.Column) {
		rows := si.table.RowsWith(s.Column, value)
		dominant := value != s.Pending && len(rows) >= minRows && 5*len(rows) >= 4*(len(si.table.Rows)-len(pending))
		if dominant && 2*rows.CountSet(si.evidence.columnFor(errorRole)) < len(rows) && si.evidence.isBacklog(si.evidence.unattempted(pending), rows, nil) {
			s.Published, remarks["published"] = value, "assumed: most older rows have this value"
		}
	}
}
