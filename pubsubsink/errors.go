package pubsubsink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sink"
)

const (
	hintReach        = "check the region or endpoint, the network, and the status of Pub/Sub"
	hintLogin        = "check the credentials file, or the service account of the workload"
	hintPublisher    = "grant roles/pubsub.publisher on the topic"
	hintProject      = "enable the Pub/Sub API and billing in the project, and check the access scopes and the quota project of the credentials"
	hintPolicy       = "check the VPC Service Controls perimeter, the organization's policies, and the state of the account and the project"
	hintTopic        = "create the topic, or correct the project or the route"
	hintQuota        = "raise the project's publisher quota; one ordering key is limited to 1 MB/s"
	hintPrecondition = "check the topic's encryption key, its message storage policy, and the project's billing"
	hintOversize     = "store large data elsewhere and send a reference"
	hintInvalid      = "if the topic has a schema, check the payload with gcloud pubsub schemas validate-message"
)

var (
	errEmptyName   = errors.New("a header has an empty name, which Pub/Sub does not allow")
	errKeyEncoding = errors.New("the key is not valid UTF-8, which Pub/Sub requires")
	errNotStarted  = errors.New("publish canceled before the message was sent")
	errInterrupted = errors.New("publish canceled while the message was in flight")
)

// projectReasons are the causes of a denial that hintProject addresses.
var projectReasons = []string{"SERVICE_DISABLED", "BILLING_DISABLED", "CONSUMER_SUSPENDED", "CONSUMER_INVALID", "USER_PROJECT_DENIED", "ACCESS_TOKEN_SCOPE_INSUFFICIENT"}

// sizePhrases identify the errors of Google's front ends, of Pub/Sub, and of gRPC servers in Go and
// Java for a request that is too large. gRPC uses the status code of throttling for that.
var sizePhrases = []string{"payload size exceeds", "request_size", "message larger than max", "exceeds maximum size"}

func reject(class sink.Class, err error) sink.Result {
	return sink.Result{Status: sink.Reject, Class: class, Err: err}
}

func stopped(sent bool) sink.Result {
	if sent {
		return sink.Result{Status: sink.Unknown, Class: sink.ClassStopped, Err: errInterrupted}
	}
	return sink.Result{Status: sink.NotSent, Class: sink.ClassStopped, Err: errNotStarted}
}

func loginFailure(ctx context.Context, err error) sink.Result {
	if errors.Is(ctx.Err(), context.Canceled) {
		return stopped(false)
	}
	return sink.Result{Status: sink.NotSent, Class: sink.ClassAuth, Err: outrider.WithHint(fmt.Errorf("pubsub: %w", err), hintLogin)}
}

// classify converts the error of a request. sent is false if it never reached a connection.
func (s *Sink) classify(ctx context.Context, err error, sent bool) sink.Result {
	e := parseStatus(err)
	result := func(status sink.Status, class sink.Class, hint string) sink.Result {
		return sink.Result{Status: status, Class: class, RetryAfter: e.retryAfter, Err: outrider.WithHint(e, hint)}
	}
	switch code := e.code; {
	case code == codes.Canceled && ctx.Err() != nil:
		return stopped(sent)
	case !sent:
		return result(sink.NotSent, sink.ClassUnreachable, hintReach)
	case (code == codes.InvalidArgument || code == codes.ResourceExhausted) && e.isAboutSize():
		return result(sink.Reject, sink.ClassOversize, hintOversize)
	case e.deniesEveryRequest() && slices.Contains(projectReasons, e.reason):
		return result(sink.NotSent, sink.ClassAuth, hintProject)
	case e.deniesEveryRequest():
		return result(sink.NotSent, sink.ClassAuth, hintPolicy)
	case code == codes.InvalidArgument && strings.Contains(e.message, "Invalid resource name"): // the project, since the topic is valid
		return result(sink.Retry, sink.ClassNoTarget, hintTopic)
	case code == codes.InvalidArgument:
		return result(sink.Reject, sink.ClassInvalid, hintInvalid)
	case code == codes.ResourceExhausted:
		return result(sink.Retry, sink.ClassThrottled, hintQuota)
	case code == codes.NotFound:
		return result(sink.Retry, sink.ClassNoTarget, hintTopic)
	case code == codes.Unauthenticated:
		s.login.rejected.Store(true)
		return result(sink.NotSent, sink.ClassAuth, hintLogin)
	case code == codes.PermissionDenied:
		return result(sink.Retry, sink.ClassAuth, hintPublisher)
	case code == codes.FailedPrecondition:
		return result(sink.NotSent, sink.ClassUnreachable, hintPrecondition)
	case code == codes.Unimplemented: // the endpoint is not Pub/Sub
		return result(sink.NotSent, sink.ClassUnreachable, hintReach)
	case code == codes.DeadlineExceeded:
		return result(sink.Unknown, sink.ClassTimeout, hintReach)
	}
	return result(sink.Unknown, sink.ClassUnreachable, hintReach)
}

// statusError is a gRPC status. It omits the metadata of the details, which can quote a payload.
type statusError struct {
	code            codes.Code
	message, reason string
	domain          string // of the reason
	retryAfter      time.Duration
}

func parseStatus(err error) *statusError {
	st := status.Convert(err)
	e := &statusError{code: st.Code(), message: st.Message()}
	for _, detail := range st.Details() {
		switch d := detail.(type) {
		case *errdetails.ErrorInfo:
			e.reason, e.domain = d.GetReason(), d.GetDomain()
		case *errdetails.RetryInfo:
			e.retryAfter = max(d.GetRetryDelay().AsDuration(), 0)
		}
	}
	return e
}

func (e *statusError) Error() string {
	if e.reason != "" {
		return fmt.Sprintf("pubsub: %v (%s): %s", e.code, e.reason, e.message)
	}
	return fmt.Sprintf("pubsub: %v: %s", e.code, e.message)
}

// deniesEveryRequest reports whether the project, the account or a policy is the cause. Of the reasons
// in google.api.ErrorReason, only that of IAM concerns one topic. Some come with INVALID_ARGUMENT,
// where their domain distinguishes them from the reasons for which Pub/Sub rejects a message.
func (e *statusError) deniesEveryRequest() bool {
	denied := e.code == codes.PermissionDenied || e.code == codes.InvalidArgument && e.domain == "googleapis.com"
	return denied && e.reason != "" && e.reason != "IAM_PERMISSION_DENIED"
}

func (e *statusError) isAboutSize() bool {
	return slices.ContainsFunc(sizePhrases, func(phrase string) bool { return strings.Contains(e.message, phrase) })
}
