// Package errtext reduces delivery errors to the part that cannot be personal data.
// A destination or task handler can quote the payload anywhere in an error, so the
// results consist only of phrases that this package lists.
package errtext

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
)

const (
	// Masked replaces text that the reader may not see.
	Masked = "[masked]"
	// Erased replaces the error of an event whose payload was erased.
	Erased = "[erased]"
	// ExpressionFailed precedes a database's error, which can quote any column of the row.
	ExpressionFailed = "the SQL expression failed on this row"
	// ExpressionNull describes a payload expression without a result.
	ExpressionNull = "the SQL expression returned NULL"
)

// Error classes of rows that the database could not read or update. Their messages have the
// database's error, which can quote any column of the row.
const (
	ClassClaimRejected      = "claim_rejected"
	ClassUpdateRejected     = "update_rejected"
	ClassCompletionRejected = "completion_rejected"
)

// IsDatabaseClass reports whether the errors of a class come from the database.
func IsDatabaseClass(class string) bool {
	return class == ClassClaimRejected || class == ClassUpdateRejected || class == ClassCompletionRejected
}

// IsRechecked reports whether relays and workers try the FAILED rows of a class again without an operator.
func IsRechecked(class string) bool {
	return class == ClassClaimRejected || class == ClassCompletionRejected
}

// phrases name faults of networks, TLS and brokers.
var phrases = []string{
	Erased, ExpressionFailed, ExpressionNull, cause.HandlerThrew, cause.HandlerRejected, "the endpoint sent a malformed or incomplete HTTP response",
	cause.Interrupted, cause.CanceledInFlight, cause.StillRunning, cause.FormerStillRunning, cause.HandlerDeferred,
	cause.HandlerReported, cause.NotStarted, cause.Unresponsive,
	"connection refused", "connection reset", "broken pipe", "no such host", "no route to host", "network is unreachable",
	"connection lost before the response", "connection lost before the publisher confirm", "connection lost before the acknowledgment",
	"i/o timeout", "context deadline exceeded", "timed out", "unexpected EOF",
	"certificate has expired", "certificate signed by unknown authority", "certificate required", "handshake failure",
	"UNKNOWN_TOPIC_OR_PARTITION", "TOPIC_AUTHORIZATION_FAILED", "CLUSTER_AUTHORIZATION_FAILED", "SASL_AUTHENTICATION_FAILED",
	"MESSAGE_TOO_LARGE", "NOT_ENOUGH_REPLICAS", "INVALID_RECORD", "INVALID_TOPIC_EXCEPTION",
	"NO_ROUTE", "NOT_FOUND", "ACCESS_REFUSED", "PRECONDITION_FAILED",
	"no responders", "no response from stream", "maximum payload exceeded",
	"NOAUTH", "NOPERM", "WRONGPASS", "WRONGTYPE", "READONLY", "OOM command not allowed",
}

// Summary returns the HTTP status or the first known fault in a message, followed by
// Masked if the message has more. It also accepts a message whose numbers are
// replaced by #. A summary is its own summary.
func Summary(message string) string {
	switch phrase := firstPhrase(message); phrase {
	case message:
		return message
	case "":
		return Masked
	default:
		return phrase + ": " + Masked
	}
}

var digest = regexp.MustCompile(`\[masked [0-9a-f]{8}\]$`)

// Reference is Summary with a digest that distinguishes messages, for permanent
// records. The digest can confirm a guess of the whole message, so readers without
// the payload permission get only its Summary. A reference is its own reference.
func Reference(message string) string {
	summary := Summary(message)
	if summary == digest.ReplaceAllLiteralString(message, Masked) {
		return message
	}
	sum := sha256.Sum256([]byte(message))
	return fmt.Sprintf("%s[masked %x]", strings.TrimSuffix(summary, Masked), sum[:4])
}

// IsReference reports whether text ends with the digest of a Reference.
func IsReference(text string) bool { return strings.HasSuffix(text, "]") && digest.MatchString(text) }

// IsKnown reports whether a search term is an HTTP status or part of a known fault.
func IsKnown(term string) bool {
	if code, err := strconv.Atoi(term); err == nil {
		return http.StatusText(code) != ""
	}
	return slices.ContainsFunc(phrases, func(p string) bool { return strings.Contains(strings.ToLower(p), strings.ToLower(term)) })
}

// Status returns the description of the HTTP status with which a message starts, or "".
// The server chooses the reason phrase, so only the standard one is included.
func Status(message string) string {
	rest, ok := strings.CutPrefix(message, cause.HTTPStatus)
	code, first, last := "#", 100, 599
	if !ok {
		return ""
	}
	if !strings.HasPrefix(rest, code) {
		code = rest[:min(len(rest), 3)]
		n, err := strconv.Atoi(code)
		if err != nil || n < first || n > last {
			return ""
		}
		first, last = n, n
	}
	for n := first; n <= last; n++ {
		if text := http.StatusText(n); text != "" && strings.HasPrefix(rest[len(code):], " "+text) {
			return cause.HTTPStatus + code + " " + text
		}
	}
	return cause.HTTPStatus + code
}

// deferral is the whole message of a task that its handler has snoozed.
var deferral = regexp.MustCompile(`^deferred for (?:[\d.#]+(?:h|m|s|ms|µs|ns))+$`)

func firstPhrase(message string) (phrase string) {
	if deferral.MatchString(message) {
		return message
	}
	first := len(message)
	if at := strings.Index(message, cause.HTTPStatus); at >= 0 {
		if phrase = Status(message[at:]); phrase != "" {
			first = at
		}
	}
	for _, p := range phrases {
		if at := strings.Index(message[:min(len(message), first+len(p))], p); at >= 0 && at < first {
			phrase, first = p, at
		}
	}
	return phrase
}
