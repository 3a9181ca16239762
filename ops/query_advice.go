package ops

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/cause"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// Advice is what to do about a failure.
type Advice struct {
	// Category is "data", "transient", "environment", "unknown" or "mixed".
	Category string `json:"category"`
	Text     string `json:"text"`
	// Remedy is the short form of Text, without the redrive.
	Remedy string `json:"remedy,omitempty"`
	// Target is where the destination or worker sends, and Limit the setting that the
	// attempts exceeded. Both are empty if they are unknown.
	Target string `json:"target,omitempty"`
	Limit  string `json:"limit,omitempty"`
}

// refinedClass prefers the HTTP status, because one class can stand for several remedies.
func refinedClass(e *store.Entry) sink.Class {
	status, isHTTP := strings.CutPrefix(e.Message, cause.HTTPStatus)
	switch code := status[:min(len(status), 3)]; {
	case strings.HasPrefix(e.Message, cause.TaskTimedOut):
		return sink.ClassTimeout
	case strings.HasPrefix(e.Message, cause.HandlerThrew): // a summary
		return sink.ClassUnreachable
	case !isHTTP, sink.Class(e.Class) == sink.ClassExpired:
	case code == "400", code == "415", code == "422":
		return sink.ClassInvalid
	case code == "401", code == "403", code == "407":
		return sink.ClassAuth
	case code == "404":
		return sink.ClassNoTarget
	case code == "429":
		return sink.ClassThrottled
	case code == "408", strings.HasPrefix(code, "5"):
		return sink.ClassUnreachable
	}
	return sink.Class(e.Class)
}

// These begin the advice for errors after which the receiver may have the event.
const (
	timeoutAdvice  = "No response arrived in time, and the receiver may have done the work."
	proxyAdvice    = "A proxy stopped waiting for the receiver, which may have done the work."
	conflictAdvice = "The receiver reports a conflict, and may already have the content."
)

// foreignAdvice is for an error without a class. Relays and workers always record one.
const foreignAdvice = "Another program recorded this error. Make sure that it no longer processes this table"

// databaseAdvice is for a row that was isolated, which has nothing to do with its target.
const databaseAdvice = "The row could not be read or updated. Repair the cause that the error names"

// NeedsReview reports whether to look at an event before a redrive: rejected content would fail
// again, and work that timed out may have been done.
func (a Advice) NeedsReview() bool {
	return a.Category == "data" || slices.ContainsFunc([]string{timeoutAdvice, proxyAdvice, conflictAdvice}, func(text string) bool { return strings.HasPrefix(a.Text, text) })
}

// adviceFor returns the remedy for the last error of an event, which is FAILED or will be retried.
func adviceFor(e *store.Entry) Advice {
	then := ", then redrive."
	if awaitsDelivery(e.State) {
		then = "."
	}
	advise := func(category, remedy, text string) Advice {
		return Advice{Category: category, Remedy: remedy, Text: text}
	}
	switch class := refinedClass(e); {
	case strings.HasPrefix(e.Message, cause.NotMapped):
		return advise("data", "correct the row or the mapping", "The row could not be copied, so a redrive fails again. Correct the row, or correct the mapping and run outrider migrate up. "+
			"For a further destination of an adopted table, then run outrider capture resync --failed, which copies the row again and retries it. "+
			"Otherwise, insert the row again, and then discard this event.")
	case strings.HasPrefix(e.Message, cause.HandlerDeferred):
		return advise("transient", "nothing, unless the delay is unintended", "The handler chose to run the task later. Act only if the delay is unintended.")
	case strings.HasPrefix(e.Message, cause.RateLimit):
		return advise("transient", "raise max_per_second if the receiver allows, and reload the relays", "The relay's max_per_second applies (see outrider config explain). Raise it if the receiver allows, and reload the relays.")
	case class == sink.ClassInvalid:
		return advise("data", "fix the payload or the receiver's schema", "The content was rejected, and will be rejected again. Fix the payload or the receiver's schema"+then)
	case class == sink.ClassSchema && awaitsDelivery(e.State):
		return advise("environment", "deploy the schema, or restore the registry", "The schema is unavailable. Deploy it, or restore the registry.")
	case class == sink.ClassSchema:
		return advise("data", "edit the payload or correct the schema", "The payload violates its schema. Edit the payload or correct the schema, then redrive with validation.")
	case class == sink.ClassOversize:
		return advise("data", "raise the destination's size limit or edit the payload", "The message is too large. Raise the destination's limit or edit the payload"+then)
	case class == sink.ClassWorkerDied:
		return advise("data", "fix the crash", "Processes crashed while handling this content. Fix the crash"+then)
	case strings.HasSuffix(e.Message, cause.NotAllowed):
		return advise("environment", "if you trust this address, add its network to the allow setting", "Outrider does not connect to this private address. Allow it or correct the URL, and reload"+then)
	case strings.HasPrefix(e.Message, cause.HTTPStatus+"409"):
		return advise("unknown", "resolve the conflict unless the receiver already has the content", conflictAdvice+" If so, discard it. Otherwise resolve the conflict"+then)
	case strings.HasPrefix(e.Message, cause.HTTPStatus+"504"):
		return advise("transient", "check what the receiver has done, and raise its proxy's timeout", proxyAdvice+" Check that first. Raise the proxy's timeout or make the receiver faster"+then)
	case class == sink.ClassAuth:
		return advise("environment", "repair the credentials or permissions", "Access was denied. Repair the credentials or permissions"+then)
	case isRedirect(e.Message):
		return advise("environment", "follow the redirect in the event's error by changing the URL", "The URL redirects, and redirects are not followed. Configure the new address, which the event's error includes"+then)
	case class == sink.ClassNoTarget && strings.HasPrefix(e.Message, cause.MissingField):
		return advise("environment", "correct the producer, and add a route for events without that field", "The route needs a field that the event lacks, so a retry fails again. "+
			"Correct the producer. Add a route that matches the existing events"+then)
	case class == sink.ClassNoTarget && strings.HasPrefix(e.Message, cause.HTTPStatus):
		return advise("environment", "correct the URL, or restore its endpoint", "The URL does not exist. Correct it, or restore its endpoint"+then)
	case class == sink.ClassNoTarget:
		return advise("environment", "create the missing topic, queue or URL, or correct the route", "The topic, queue or URL does not exist. Create it or correct the route"+then)
	case class == sink.ClassTimeout:
		return advise("transient", "skip what the receiver has done; for the rest, raise the timeout", timeoutAdvice+" Check that first, and discard what it has done. For the rest, raise the timeout or make the receiver faster"+then)
	case class == sink.ClassUnreachable && (e.Task != nil || strings.HasPrefix(e.Message, cause.HTTPStatus+"500") || e.Message == cause.HandlerThrew):
		return advise("transient", "fix the handler, or restore the application", "The handler has failed, or the application is down. Correct the cause that the error shows"+then)
	case class == sink.ClassUnreachable:
		return advise("transient", "restore the destination, or the connection to it", "The destination is down or fails. Restore it, or the connection to it"+then)
	case class == sink.ClassThrottled:
		return advise("transient", "add capacity to the receiver, or raise its limit", "The destination is overloaded, or a rate limit applies. Add capacity to it, or raise the limit"+then)
	case class == sink.ClassStopped, class == sink.ClassHeld:
		return advise("transient", "wait until the destination is healthy", "The fault is probably temporary. Redrive when the destination is healthy.")
	case class == sink.ClassExpired:
		return advise("transient", "check that the content is still relevant", "Retries reached their maximum age. Redrive if the content is still relevant.")
	case errtext.IsDatabaseClass(e.Class):
		return advise("unknown", "repair the cause of the database's error", databaseAdvice+then)
	case e.Class == "" && e.Message != "":
		return advise("unknown", "make sure that the program that recorded this error has stopped", foreignAdvice+then)
	}
	return advise("unknown", "repair the cause of the error", "Read the error, and repair its cause"+then)
}

// Advice returns the remedy for the event's last error.
func (e Event) Advice() Advice { return adviceFor(new(e.Entry())) }

// causeAdvice is adviceFor for a current error.
func causeAdvice(c Cause) Advice {
	e := store.Entry{State: store.Waiting, Class: c.Class, Message: c.Error}
	if c.Outage && c.Class == cause.Deferred {
		e.Class = string(sink.ClassUnreachable)
	}
	a := adviceFor(&e)
	if c.hint != "" {
		a.Text += " Hint: " + c.hint + "."
		switch {
		case isRedirect(c.Error): // the remedy is shorter
		case sink.Class(e.Class) == sink.ClassUnreachable: // the hint is for a mistake in the configuration
			a.Remedy = "restore the destination, or " + c.hint
		default:
			a.Remedy = c.hint
		}
	}
	return a
}

// NextCommand returns the command to run after the cause is repaired, without the flags that
// select the source.
func (c Cause) NextCommand() string {
	if !c.Backoff {
		return "outrider status"
	}
	return "outrider retry --waiting" + commandOption("destination", c.Destination) + commandOption("class", c.Class)
}

func isRedirect(message string) bool { return strings.HasPrefix(message, cause.HTTPStatus+"3") }

func awaitsDelivery(s store.State) bool {
	return s == store.Pending || s == store.Waiting || s == store.Scheduled || s == store.InHand
}

func isFinished(s store.State) bool {
	return s == store.Published || s == store.Discarded || s == store.Excluded
}
