package ops

import (
	"strings"

	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// refinedClass distinguishes the HTTP responses that share the class "refused".
func refinedClass(e *store.Entry) sink.Class {
	status, isHTTP := strings.CutPrefix(e.Message, "the endpoint returned ")
	if isHTTP && sink.Class(e.Class) == sink.ClassRefused {
		switch code := status[:min(len(status), 3)]; {
		case code == "400" || code == "415" || code == "422":
			return sink.ClassInvalid
		case code == "408" || strings.HasPrefix(code, "5"):
			return sink.ClassUnreachable
		}
	}
	return sink.Class(e.Class)
}

func adviceFor(e *store.Entry) Advice {
	if strings.HasPrefix(e.Message, "capture could not map this event: ") {
		return Advice{"data", "The row could not be copied, so a redrive fails again. Correct the row, or correct the mapping and run outrider migrate up. " +
			"For a further destination of an adopted table, then run outrider capture resync --failed, which copies the row again and retries it. " +
			"Otherwise, insert the row again, and then discard this event."}
	}
	switch refinedClass(e) {
	case sink.ClassInvalid:
		return Advice{"data", "The content was rejected, and will be rejected again. Fix the payload or the receiver's schema before you redrive."}
	case sink.ClassSchema:
		return schemaAdvice(e.State)
	case sink.ClassOversize:
		return Advice{"data", "The message is too large. Raise the destination's limit or edit the payload before you redrive."}
	case sink.ClassWorkerDied:
		return Advice{"data", "Processes crashed while handling this content. Fix the crash before you redrive."}
	case sink.ClassAuth:
		return Advice{"environment", "Access was denied. Repair the credentials or permissions, then redrive."}
	case sink.ClassNoTarget:
		return Advice{"environment", "The topic, queue or URL does not exist. Create it or correct the route, then redrive."}
	case sink.ClassUnreachable, sink.ClassTimeout, sink.ClassThrottled, sink.ClassStopped, sink.ClassHeld:
		return Advice{"transient", "The fault is probably temporary. Redrive when the destination is healthy."}
	case sink.ClassExpired:
		return Advice{"transient", "Retries reached their maximum age. Redrive if the content is still relevant."}
	}
	return Advice{"unknown", "Read the error. Fix bad data or repair the environment first; after a temporary fault, just redrive."}
}

func schemaAdvice(state store.State) Advice {
	if awaitsDelivery(state) {
		return Advice{"environment", "The schema is unavailable. Deploy it or restore the registry; delivery then resumes."}
	}
	return Advice{"data", "The payload violates its schema. Edit the payload or correct the schema, then redrive with validation."}
}

func awaitsDelivery(s store.State) bool {
	return s == store.Pending || s == store.Waiting || s == store.Scheduled || s == store.InHand
}
