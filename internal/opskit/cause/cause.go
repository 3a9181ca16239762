// Package cause identifies the error that many failed deliveries have in common, and
// tracks since when a process has observed it.
package cause

import (
	"hash/fnv"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// LastError separates the reason why a message was not sent from the error of an earlier
// message that led to that decision.
const LastError = "; last error: "

// IsUnsent reports whether an error is that of a message that was not sent, because of another's
// error. It is false if LastError is only quoted, as in a response body.
func IsUnsent(message string) bool {
	reason, _, found := strings.Cut(message, LastError)
	return found && !strings.Contains(reason, ": ")
}

// These begin the errors that diagnosis recognizes. They are stored with events, so they must not change.
const (
	HTTPStatus      = "the endpoint returned "
	RateLimit       = "rate limit of "
	Snoozed         = "deferred for "
	HandlerDeferred = "the handler deferred the task"
	TaskTimedOut    = "the task timed out"
	// ListenerTimedOut precedes the timeout of a listener.
	ListenerTimedOut = "the listener timed out "
	NotMapped        = "capture could not map this event: "
	MissingField     = "the event has no "
	ConnectionLost   = "connection lost before the response"
	StillRunning     = "the application is still running an earlier attempt"
	// FormerStillRunning is what workers up to 0.10.0 store for StillRunning.
	FormerStillRunning = "the endpoint is still running an earlier attempt"
	// NotStarted precedes the reason why an embedded application has not called a handler or a listener.
	NotStarted = "the application did not start the handler"
)

// Unresponsive describes an application that does not answer its embedded child, and UnresponsiveFix is the remedy.
const (
	Unresponsive    = "the application does not respond"
	UnresponsiveFix = "find what blocks the application or its event loop, or restart it"
)

// Interrupted is the stored message of a task that a shutdown has interrupted. Its class is sink.ClassStopped.
const Interrupted = "interrupted by a shutdown; this used no attempt"

// NotAllowed ends the error for an address that a destination's allow setting does not include.
const NotAllowed = "address is not public and not in the allow list"

// These are the errors for a Redis server that can lose what it has acknowledged.
const (
	NoPersistence = "the server has no append-only file, so a crash would lose delivered events"
	Eviction      = "the server has an allkeys-* maxmemory-policy, so it can delete streams with unread events"
)

// HTMLPage follows the status in the error for a 2xx response whose body is an HTML page. Stored receipts can also have it.
const HTMLPage = " with an HTML page"

// AlsoToProbe follows the status in the error of a task that has not reached its endpoint.
const AlsoToProbe = " to both the task and the probe"

// These precede the text of a handler, which can quote the payload.
const (
	// HandlerThrew also begins the body with which the clients' endpoints report an exception.
	HandlerThrew    = "the handler threw an exception"
	HandlerRejected = "the handler rejected the task"
	HandlerReported = "the handler reported an error"
)

// handlerStatus also matches a message whose numbers are replaced by #.
var handlerStatus = regexp.MustCompile(`^(?:[a-z_]+: )?(?:` + HTTPStatus + `[^:]*: )?(` + HandlerThrew + `|` + HandlerRejected + `|` + HandlerReported + `)`)

// handlerOutcome returns the phrase for a handler's failure with which a displayed message begins, or else "".
func handlerOutcome(displayed string) string {
	for _, outcome := range []string{HandlerThrew, HandlerRejected, HandlerReported} {
		if strings.HasPrefix(displayed, outcome) {
			return outcome
		}
	}
	return ""
}

// IsHandlerFailure reports whether a message shows that a handler has run and failed.
func IsHandlerFailure(message string) bool { return handlerStatus.MatchString(message) }

// Display returns a message for people. A handler's failure is shown without the HTTP
// status that carried it, and without a class before that.
func Display(message string) string {
	if at := handlerStatus.FindStringSubmatchIndex(message); at != nil {
		return message[at[2]:]
	}
	return message
}

// Describe is Display for a message with its class. Either can be empty.
func Describe(class, message string) string {
	if text := Interruption(class, message); text != "" {
		return text
	}
	if message = Display(message); class == "" || handlerOutcome(message) != "" {
		return message
	}
	if message == "" {
		return class
	}
	return class + ": " + message
}

const (
	httpMalformed = "the endpoint sent a malformed or incomplete HTTP response"

	maxStatusBytes  = 80
	maxSummaryBytes = 300
)

// Summary returns the underlying error of a message in one short line. It omits a handler's text and an HTTP
// response body, which can quote the payload. Other errors can still contain personal data.
func Summary(message string) string {
	limit := maxSummaryBytes
	status, malformed := strings.Index(message, HTTPStatus), strings.Index(message, httpMalformed)
	switch outcome := handlerOutcome(Display(message)); {
	case outcome != "":
		return outcome
	case strings.HasPrefix(message, HandlerDeferred):
		return HandlerDeferred
	case malformed >= 0 && (status < 0 || malformed < status):
		return httpMalformed
	case status >= 0:
		message, _, _ = strings.Cut(message[status:], ": ")
		limit = maxStatusBytes
	default:
		if i := strings.LastIndex(message, LastError); i >= 0 {
			message = message[i+len(LastError):]
		}
	}
	message = strings.Join(strings.Fields(message), " ")
	return strings.ToValidUTF8(message[:min(len(message), limit)], "")
}

// ID is equal for messages whose summaries differ only in words with digits, such as IDs and
// port numbers. Different HTTP statuses have different IDs.
func ID(message string) string {
	summary, h := Summary(message), fnv.New64a()
	exact := strings.HasPrefix(summary, HTTPStatus)
	for word := range strings.FieldsSeq(summary) {
		if !exact && strings.ContainsFunc(word, unicode.IsDigit) {
			word = "#"
		}
		h.Write([]byte(word + " "))
	}
	return strconv.FormatUint(h.Sum64(), 36)
}
