package adopt

import (
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// Names for rows that must not be sent: givenUp after a permanent failure, heldBack for any other
// reason. They occur as status values, and in column names with is_ or _at.
var (
	givenUp  = []string{"blocked", "dead", "deadletter", "deadlettered", "failed", "givenup", "abandoned", "rejected", "poison", "poisoned", "quarantined"}
	heldBack = []string{"parked", "paused", "suspended", "onhold", "disabled", "cancelled", "canceled", "discarded", "ignored", "skipped", "expired", "archived", "deleted"}
)

// publishName matches names and status values that refer to publishing. Others, such as
// "completed" and "delivered", describe an order as well as they describe an event.
var publishName = regexp.MustCompile(`outbox|publi|relay|sent|send|processed`)

var (
	// retryValue matches status values of rows that wait for another attempt.
	retryValue = regexp.MustCompile(`^(?:to|will|needs?|pending|awaiting|waiting|failed|error|scheduled)?(?:for)?(?:retry|retrying|retryable|retriable|requeued?|resend|backoff)(?:pending|wait|waiting|scheduled|later|required|failure|error)?$`)
	// stoppedValue matches status values of rows that must not be sent without a decision.
	stoppedValue = regexp.MustCompile(`fail|err|dead|dlq|exhaust|exceed|max|gaveup|giveup|noretry|abort|invalid|broken|fatal|cancel|skip|hold|draft|review|approval`)
	// failureValue matches status values that some publishers retry and others treat as final.
	failureValue = regexp.MustCompile(`^(?:send|publish|delivery)?(?:fail|failed|failure|error|errored)$`)
	// deadValue matches status values of rows that have no attempts left.
	deadValue  = regexp.MustCompile(`^(?:dead|deadletter|deadlettered|dlq|permanent(?:ly)?fail(?:ed|ure)|failedpermanent(?:ly)?)$`)
	separators = regexp.MustCompile(`[ .-]`)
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

// usualValues are the common values of each state, in order of preference.
var usualValues = map[string][]string{
	"pending":    {"pending", "new"},
	"publishing": {"publishing", "sending", "locked"},
	"published":  {"published", "done"},
	"failed":     {"failed", "error", "dead"},
}

func plainStatus(value string) string { return separators.ReplaceAllString(plain(value), "") }

func isRetry(value string) bool { return retryValue.MatchString(plainStatus(value)) }

func isFailure(value string) bool { return failureValue.MatchString(plainStatus(value)) }

func isDead(value string) bool { return deadValue.MatchString(plainStatus(value)) }

// IsClaimedStatus reports whether a status value, such as PROCESSING, denotes a claimed row.
func IsClaimedStatus(value string) bool { return stateOf(value) == "publishing" }

// mayBePending reports whether a status value has no known meaning that rules out sending.
func mayBePending(value string) bool {
	name := plainStatus(value)
	return name != "" && stateOf(name) == "" && !stoppedValue.MatchString(name) && !slices.Contains(givenUp, name) && !slices.Contains(heldBack, name)
}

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

// usualValue returns the most common value for a state that fits the length, in the letter case of
// another value, or "".
func usualValue(state, like string, length int) string {
	for _, value := range usualValues[state] {
		if length == 0 || len(value) <= length {
			return spellLike(value, like)
		}
	}
	return ""
}

// spellLike returns a lowercase value in the letter case of another.
func spellLike(value, like string) string {
	switch {
	case like == strings.ToUpper(like):
		return strings.ToUpper(value)
	case like[:1] == strings.ToLower(like[:1]):
		return value
	}
	return strings.ToUpper(value[:1]) + value[1:]
}

// assignValues assigns the existing values to states. first is the column's default, which is
// pending unless its name denotes another state.
func assignValues(s *rowstore.Status, first string, values []string) {
	if s.Pending == "" && stateOf(first) == "pending" {
		s.Pending = first
	}
	to := map[string]*string{"pending": &s.Pending, "publishing": &s.Publishing, "published": &s.Published, "failed": &s.Failed}
	for _, value := range values {
		if at := to[stateOf(value)]; at != nil && *at == "" {
			*at = value
		}
	}
	if s.Pending == "" && stateOf(first) == "" {
		s.Pending = first
	}
}
