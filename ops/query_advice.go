package ops

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// Advice is what to do about a failure.
type Advice struct {
	// Category is "data", "transient", "environment", "unknown" or "mixed".
	Category string `json:"category"`
	// Code is set for the errors that need more than a repair and a redrive: "timeout", "proxy_timeout",
	// "conflict", "connection_lost" (of a task), "database" or "foreign" (recorded by another program).
	Code string `json:"code,omitempty"`
	Text string `json:"text"`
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
	case strings.HasPrefix(e.Message, cause.HandlerThrew), strings.HasPrefix(e.Message, cause.HandlerReported):
		return sink.ClassUnreachable
	case strings.HasPrefix(e.Message, cause.NotStarted) && e.Class == cause.Deferred:
		return sink.ClassUnreachable
	case strings.HasPrefix(e.Message, cause.HandlerRejected):
		return sink.ClassInvalid
	case !isHTTP, sink.Class(e.Class) == sink.ClassExpired:
	case refusesRoute(e.Message):
		return sink.ClassNoTarget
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

func refusesRoute(message string) bool {
	return strings.HasSuffix(cause.Summary(message), cause.AlsoToProbe)
}

// Values of Advice.Code.
const (
	adviceTimeout  = "timeout"
	adviceProxy    = "proxy_timeout"
	adviceConflict = "conflict"
	adviceCrash    = "connection_lost"
	adviceDatabase = "database" // the row was isolated, which has nothing to do with its target
	adviceForeign  = "foreign"  // the error has no class; relays and workers always record one
)

// NeedsReview reports whether to look at an event before a redrive: rejected content would fail
// again, work that timed out may have been done, and a task may crash its application again.
func (a Advice) NeedsReview() bool {
	return a.Category == "data" || slices.Contains([]string{adviceTimeout, adviceProxy, adviceConflict, adviceCrash}, a.Code)
}

// OneAtATime reports that a redrive of all these tasks would fail again if one of them crashes the application.
func (a Advice) OneAtATime() bool { return a.Code == adviceCrash }

func (a Advice) withCode(code string) Advice {
	a.Code = code
	return a
}

// taskTerms adapts the fixed text of an Advice to tasks.
var taskTerms = strings.NewReplacer("the destination", "the application", "The destination", "The application", "receiver", "handler", "the event", "the task")

// adviceFor returns the remedy for the last error of an event or task, which is FAILED or will be retried.
func adviceFor(e *store.Entry) Advice {
	then := ", then redrive."
	if awaitsDelivery(e.State) {
		then = "."
	}
	advise := func(category, remedy, text string) Advice {
		if e.Task != nil {
			remedy, text = taskTerms.Replace(remedy), taskTerms.Replace(text)
		}
		return Advice{Category: category, Remedy: remedy, Text: text}
	}
	const crash = "The connection was lost while the handler ran. The application was stopped, or a task may crash it, which also ends the tasks that run at that time. Read its log"
	lost := e.Task != nil && strings.HasPrefix(e.Message, cause.ConnectionLost)
	switch class := refinedClass(e); {
	case lost && awaitsDelivery(e.State):
		return advise("unknown", "read the application's log, because a task may crash it", crash+". Retry any that fail one at a time.").withCode(adviceCrash)
	case lost:
		return advise("unknown", "a task may crash the application, so read its log, and retry them one at a time", crash+", and retry these tasks one at a time.").withCode(adviceCrash)
	case strings.HasPrefix(e.Message, cause.NotMapped):
		return advise("data", "correct the row or the mapping", "The row could not be copied, so a redrive fails again. Correct the row, or correct the mapping and run outrider migrate up. "+
			"For a further destination of an adopted table, then run outrider capture resync --failed, which copies the row again and retries it. "+
			"Otherwise, insert the row again, and then discard this event.")
	case strings.HasPrefix(e.Message, cause.HandlerDeferred), e.Task != nil && (class == sink.ClassThrottled || class == cause.Deferred && !strings.HasPrefix(e.Message, cause.HTTPStatus)):
		return advise("transient", "wait if the error is temporary, or else repair its cause",
			"The handler chose to run the task later. Wait if its error is temporary, or else repair the cause"+then)
	case e.Task == nil && strings.HasPrefix(e.Message, cause.RateLimit):
		return advise("transient", "raise max_per_second if the receiver allows, and reload the relays", "The relay's max_per_second applies (see outrider config explain). Raise it if the receiver allows, and reload the relays.")
	case class == sink.ClassInvalid:
		return advise("data", "fix the payload or the receiver's schema", "The content was rejected, and will be rejected again. Fix the payload or the receiver's schema"+then)
	case class == sink.ClassSchema && awaitsDelivery(e.State):
		return advise("environment", "deploy the schema, or restore the registry", "The schema is unavailable. Deploy it, or restore the registry.")
	case class == sink.ClassSchema:
		return advise("data", "edit the payload or correct the schema", "The payload violates its schema. Edit the payload or correct the schema, then redrive with validation.")
	case class == sink.ClassOversize:
		limit := ""
		if e.Task == nil {
			limit = " (on Kafka, the topic's max.message.bytes)"
		}
		return advise("data", "raise the destination's size limit"+limit+" or edit the payload", "The message is too large. Raise the destination's limit"+limit+" or edit the payload"+then)
	case class == sink.ClassWorkerDied:
		return advise("data", "fix the crash", "Processes crashed while handling this content. Fix the crash"+then)
	case strings.HasSuffix(e.Message, cause.NotAllowed):
		return advise("environment", "if you trust this address, add its network to the allow setting", "Outrider does not connect to this private address. Allow it or correct the URL, and reload"+then)
	case strings.HasPrefix(e.Message, cause.HTTPStatus+"409"):
		return advise("unknown", "resolve the conflict unless the receiver already has the content",
			"The receiver reports a conflict, and may already have the content. If so, discard it. Otherwise resolve the conflict"+then).withCode(adviceConflict)
	case strings.HasPrefix(e.Message, cause.HTTPStatus+"504"):
		return advise("transient", "check what the receiver has done, and raise its proxy's timeout",
			"A proxy stopped waiting for the receiver, which may have done the work. Check that first. Raise the proxy's timeout or make the receiver faster"+then).withCode(adviceProxy)
	case class == sink.ClassAuth:
		return advise("environment", "repair the credentials or permissions", "Access was denied. Repair the credentials or permissions"+then)
	case refusesRoute(e.Message):
		return advise("environment", "make the application accept the route and host of the worker's URL",
			"The request did not reach the endpoint. Route POST requests to it, and allow the URL's host, as in Django's ALLOWED_HOSTS"+then)
	case isRedirect(e.Message):
		return advise("environment", "follow the redirect in the event's error by changing the URL", "The URL redirects, and redirects are not followed. Configure the new address, which the event's error includes"+then)
	case class == sink.ClassNoTarget && strings.HasPrefix(e.Message, cause.MissingField):
		return advise("environment", "correct the producer, and add a route for events without that field", "The route needs a field that the event lacks, so a retry fails again. "+
			"Correct the producer. Add a route that matches the existing events"+then)
	case class == sink.ClassNoTarget && strings.HasPrefix(e.Message, cause.HTTPStatus+"2"):
		return advise("environment", "make the URL reach the receiver", "The response was not the expected one, and may come from a proxy or a login page. "+
			"Make the URL reach the receiver, or set http.answer_type to the type of its responses, such as text/html"+then)
	case class == sink.ClassNoTarget && strings.HasPrefix(e.Message, cause.HTTPStatus):
		return advise("environment", "correct the URL, or restore its endpoint", "The URL does not exist. Correct it, or restore its endpoint"+then)
	case class == sink.ClassNoTarget:
		return advise("environment", "create the missing topic, queue or URL, or correct the route", "The topic, queue or URL does not exist. Create it or correct the route"+then)
	case class == sink.ClassTimeout && awaitsDelivery(e.State) && e.Task == nil: // an outage looks the same
		return advise("transient", "restore the destination, or raise the timeout if it is only slow",
			"No response arrived in time, and the receiver may have done the work. Restore the destination, or raise the timeout if it is only slow.").withCode(adviceTimeout)
	case class == sink.ClassTimeout:
		return advise("transient", "skip what the receiver has done; for the rest, raise the timeout", "No response arrived in time, and the receiver may have done the work. "+
			"Check that first, and discard what it has done. For the rest, raise the timeout or make the receiver faster"+then).withCode(adviceTimeout)
	case class == sink.ClassUnreachable && cause.IsHandlerFailure(e.Message):
		return advise("transient", "correct the cause of the handler's error", "The handler has failed. Correct the cause that the error shows"+then)
	case class == sink.ClassUnreachable && (e.Task != nil || strings.HasPrefix(e.Message, cause.HTTPStatus+"500")):
		return advise("transient", "fix the handler, or restore the application", "The handler has failed, or the application is down. Correct the cause that the error shows"+then)
	case class == sink.ClassUnreachable:
		return advise("transient", "restore the destination, or the connection to it", "The destination is down or fails. Restore it, or the connection to it"+then)
	case class == sink.ClassThrottled:
		return advise("transient", "add capacity to the receiver, or raise its limit", "The destination is overloaded, or a rate limit applies. Add capacity to it, or raise the limit"+then)
	case class == sink.ClassStopped, class == sink.ClassHeld:
		return advise("transient", "wait until the destination is healthy", "The fault is probably temporary. Redrive when the destination is healthy.")
	case class == sink.ClassExpired:
		return advise("transient", "check that the content is still relevant", "Retries reached their maximum age. Redrive if the content is still relevant.")
	case e.Class == errtext.ClassClaimRejected:
		return advise("unknown", "repair the cause of the database's error",
			"The row could not be read or updated. Repair the cause that the error names. It is then tried again automatically.").withCode(adviceDatabase)
	case e.Class == errtext.ClassCompletionRejected:
		return advise("unknown", "repair the cause of the database's error",
			"The row could not be marked as finished. Repair the cause that the error names. It is then marked automatically, and not sent again.").withCode(adviceDatabase)
	case errtext.IsDatabaseClass(e.Class):
		return advise("unknown", "repair the cause of the database's error",
			"The row could not be updated. Repair the cause that the error names, and check whether the row remains FAILED"+then).withCode(adviceDatabase)
	case e.Class == "" && e.Message != "":
		return advise("unknown", "make sure that the program that recorded this error has stopped",
			"Another program recorded this error. Make sure that it no longer processes this table"+then).withCode(adviceForeign)
	}
	return advise("unknown", "repair the cause of the error", "Read the error, and repair its cause"+then)
}

// Advice returns the remedy for the event's last error.
func (e Event) Advice() Advice { return adviceFor(new(e.Entry())) }

// causeAdvice is adviceFor for a current error.
func causeAdvice(c Cause, task *store.TaskDetails) Advice {
	if c.Ended {
		return Advice{Category: "transient", Remedy: "wait for the next attempt", Text: "The outage has ended: a later request has succeeded."}
	}
	e := store.Entry{State: store.Waiting, Class: c.Class, Message: c.Error, Task: task}
	if c.Outage && c.Class == cause.Deferred {
		e.Class = string(sink.ClassUnreachable)
	}
	a := adviceFor(&e)
	const partial = "The destination accepts other events. Check what only these need, such as a handler, host, queue or partition."
	switch {
	case !c.OthersAccepted, a.Code == adviceProxy:
	case a.Code == adviceTimeout:
		a.Text, a.Remedy = partial+" Raise the timeout if that is only slow.", "check these events' handler or target, or raise the timeout"
	case refinedClass(&e) == sink.ClassUnreachable && a.Category == "transient":
		a.Text, a.Remedy = partial, "check these events' handler or target"
	}
	if c.hint != "" {
		a.Text += " Hint: " + c.hint + "."
		switch {
		case isRedirect(c.Error): // the remedy is shorter
		case sink.Class(e.Class) == sink.ClassUnreachable && !c.OthersAccepted: // the hint is for a mistake in the configuration
			a.Remedy = "restore the destination, or "
			if task != nil {
				a.Remedy = taskTerms.Replace(a.Remedy)
			}
			a.Remedy += c.hint
		default:
			a.Remedy = c.hint
		}
	}
	return a
}

// emptyTask returns the Entry.Task for an entry that is not read from the table: nil unless that has tasks.
func (q *Queries) emptyTask() *store.TaskDetails {
	if !q.cfg.Tasks {
		return nil
	}
	return &store.TaskDetails{}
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
