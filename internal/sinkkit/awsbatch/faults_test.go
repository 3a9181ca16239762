package awsbatch_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/outrider-dev/outrider/internal/testkit/awstest"
	"github.com/outrider-dev/outrider/sink"
)

func TestErrorCodes(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		s := f.open(options{})
		for _, tc := range []struct {
			http           int
			codes, message string
			status         sink.Status
			class          sink.Class
		}{
			{400, "RequestThrottled ThrottlingException Throttling Throttled KmsThrottled KMSThrottling KMS.ThrottlingException OverLimit", "", sink.Retry, sink.ClassThrottled},
			{503, "RequestThrottled", "", sink.Retry, sink.ClassThrottled},
			{403, "ExpiredToken ExpiredTokenException InvalidClientTokenId UnrecognizedClientException SignatureDoesNotMatch InvalidSecurity RequestExpired", "", sink.NotSent, sink.ClassAuth},
			{403, "AccessDenied AccessDeniedException AuthorizationError", "", sink.Retry, sink.ClassAuth},
			{403, "AccessDenied AuthorizationError", "not authorized with an explicit deny in a service control policy", sink.NotSent, sink.ClassAuth},
			{403, "AccessDenied", "not authorized because no VPC endpoint policy allows the action", sink.Retry, sink.ClassAuth},
			{400, "UnknownOperationException InvalidAction", "", sink.NotSent, sink.ClassUnreachable},
			{400, "KmsAccessDenied KMSAccessDenied KMS.AccessDeniedException KmsDisabled KmsNotFound KMSInvalidState KmsInvalidKeyUsage KmsOptInRequired", "", sink.Retry, sink.ClassAuth},
			{400, "QueueDoesNotExist AWS.SimpleQueueService.NonExistentQueue NotFound InvalidAddress", "", sink.Retry, sink.ClassNoTarget},
			{400, "InvalidParameter", "Invalid parameter: TopicArn", sink.Retry, sink.ClassNoTarget},
			{400, "InvalidParameter", "Invalid parameter: Message too long", sink.Reject, sink.ClassOversize},
			{400, "InvalidParameterValue", "Value k for parameter MessageGroupId is invalid.", sink.Retry, sink.ClassRefused},
			{400, "InvalidMessageContents InvalidParameterValue ParameterValueInvalid", "", sink.Reject, sink.ClassInvalid},
			{400, "UnsupportedOperation SomethingNew", "", sink.Retry, sink.ClassRefused},
			{500, "InternalError InternalFailure ServiceUnavailable SomethingNew", "", sink.Unknown, sink.ClassUnreachable},
		} {
			for code := range strings.FieldsSeq(tc.codes) {
				e := awstest.Error{Status: tc.http, Code: code, Message: tc.message}
				for _, fault := range []awstest.Fault{{Request: &e}, {Entries: map[string]awstest.Error{"x": e}}} {
					f.failBatches(fault)
					before := len(f.mock.Batches())
					f.want(f.publish(s, message("k", "x"))[0], tc.status, tc.class, orders)
					if n := len(f.mock.Batches()) - before; n != 1 {
						f.Errorf("%s: %d requests, want 1", code, n)
					}
				}
			}
		}
	})
}

func TestResponsesOfAProxy(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		s := f.open(options{})
		for status, want := range map[int]sink.Result{
			200: {Status: sink.Unknown}, 307: {Status: sink.NotSent, Class: sink.ClassUnreachable}, 404: {Status: sink.NotSent, Class: sink.ClassUnreachable},
			413: {Status: sink.Reject, Class: sink.ClassOversize}, 429: {Status: sink.Retry, Class: sink.ClassThrottled}, 502: {Status: sink.Unknown, Class: sink.ClassUnreachable},
		} {
			f.failBatches(awstest.Fault{Request: &awstest.Error{Status: status}})
			if r := f.publish(s, message("k", "x"))[0]; r.Status != want.Status || want.Class != "" && r.Class != want.Class {
				f.Errorf("HTTP %d: got %v %q (%v), want %v %q", status, r.Status, r.Class, r.Err, want.Status, want.Class)
			}
		}
	})
}

func TestPartialFailureKeepsOrder(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		s := f.open(options{})
		all := []sink.Message{message("a", "a1"), message("a", "a2"), message("a", "a3"), message("b", "b1"), message("b", "b2")}
		f.failBatches(awstest.Fault{Entries: map[string]awstest.Error{"a2": {Status: 400, Code: "RequestThrottled"}}})
		results := f.publish(s, all...)
		f.delivered(results[0], results[3], results[4])
		f.want(results[1], sink.Retry, sink.ClassThrottled)
		f.want(results[2], sink.NotSent, sink.ClassHeld)
		f.mock.Inject(nil)
		f.delivered(f.publish(s, all[1:3]...)...)
		f.wantBodies("a1 b1 b2 a2 a3")
	})
}

func TestRetryAfterUnknownResultIsDeduplicated(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		first, second := message("a", "a1"), message("a", "a2")
		for class, fault := range map[sink.Class]awstest.Fault{sink.ClassOther: {Omit: "a1"}, sink.ClassUnreachable: {Disconnect: true}} {
			f.failBatches(fault)
			results := f.publish(f.open(options{}), first, second)
			f.want(results[0], sink.Unknown, class)
			f.want(results[1], sink.NotSent, sink.ClassHeld)
		}
		f.mock.Inject(nil)
		first.Redelivery, first.Attempts, first.Sequence.Page, first.Traceparent = true, 2, 9, "another span"
		f.delivered(f.publish(f.open(options{}), first, second)...)
		f.wantBodies("a1 a2")
	})
}

func TestDeliberateCopiesAreNotDeduplicated(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		s, m := f.open(options{}), message("a", "x")
		f.send(s, m)
		f.send(f.open(options{destination: "other"}), m)
		m.Payload = []byte("edited")
		f.send(s, m)
		for _, headers := range []map[string]string{{"replay_id": "1"}, {"replay_id": "2"}, {"dead_letter_destination": "d"}, {"dead_letter_destination": "d"}} {
			m.Headers = headers
			f.send(s, m)
		}
	})
}

func TestThrottlingStopsTheRemainingRequests(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		f.failBatches(awstest.Fault{Request: &awstest.Error{Status: 400, Code: "Throttling"}})
		results := f.publish(f.open(options{maxInFlight: 1}), messages(100, "x")...)
		f.want(results[0], sink.Retry, sink.ClassThrottled)
		f.want(results[99], sink.NotSent, sink.ClassThrottled)
		if n := len(f.mock.Batches()); n != 1 {
			f.Errorf("%d requests, want 1", n)
		}
	})
}

func TestTimeout(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		f.mock.Inject(func(r awstest.Request) awstest.Fault {
			if len(r.Entries) > 0 {
				<-f.Context().Done()
			}
			return awstest.Fault{}
		})
		s := f.open(options{timeout: 200 * time.Millisecond})
		var r sink.Result
		for range 100 { // on a busy machine, the time can end before the request has a connection
			if r = f.publish(s, message("k", "x"))[0]; r.Status != sink.NotSent {
				break
			}
		}
		f.want(r, sink.Unknown, sink.ClassTimeout, "200ms")
	})
}

// rotating has expired credentials until it is invalidated.
type rotating struct{ renewed atomic.Bool }

func (r *rotating) Invalidate() { r.renewed.Store(true) }

func (r *rotating) Retrieve(context.Context) (aws.Credentials, error) {
	if r.renewed.Load() {
		return aws.Credentials{AccessKeyID: "NEW", SecretAccessKey: "s"}, nil
	}
	return aws.Credentials{AccessKeyID: "OLD", SecretAccessKey: "s", SessionToken: "hunter2"}, nil
}

func TestCredentials(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		f.mock.Inject(func(r awstest.Request) (fault awstest.Fault) {
			if r.AccessKey == "OLD" {
				fault.Request = &awstest.Error{Status: 403, Code: "ExpiredToken", Message: "The token hunter2 is expired.\nx-amz-security-token:hunter2"}
			}
			return fault
		})
		s := f.open(options{credentials: &rotating{}})
		r := f.publish(s, message("k", "x"))[0]
		if f.want(r, sink.NotSent, sink.ClassAuth, "ExpiredToken"); strings.Contains(r.Err.Error(), "hunter2") {
			f.Errorf("the error has the session token: %v", r.Err)
		}
		f.send(s, message("k", "x"))

		missing := aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return aws.Credentials{}, errors.New("no role") })
		f.want(f.publish(f.open(options{credentials: missing}), message("k", "x"))[0], sink.NotSent, sink.ClassAuth, "no role")
	})
}

func TestRequestsAreFullAndWithinTheLimits(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		s := f.open(options{})
		f.delivered(f.publish(s, messages(200, "x")...)...)
		if n := len(f.mock.Batches()); n != 20 {
			f.Errorf("%d requests for 200 messages, want 20", n)
		}
		limit := 1 << 20
		if f.sns {
			limit = 256 << 10
		}
		f.delivered(f.publish(s, messages(6, strings.Repeat("x", limit/3))...)...)
		if n := len(f.mock.Batches()) - 20; n != 3 {
			f.Errorf("%d requests for 6 messages of which 2 fit in one, want 3", n)
		}
		m := message("k", "x")
		m.Payload = []byte(strings.Repeat("x", limit-f.send(s, m).Size()+1))
		f.send(s, m)
		m.Payload = append(m.Payload, 'x')
		f.want(f.publish(s, m)[0], sink.Reject, sink.ClassOversize, map[bool]string{false: "1048576", true: "262144"}[f.sns])
	})
}

func TestTargetWithItsOwnSizeLimit(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		f.mock.Create(orders, map[string]string{"MaximumMessageSize": "2048"})
		s, all := f.open(options{}), messages(30, strings.Repeat("x", 500))
		all[4].Payload = []byte(strings.Repeat("x", 3000))
		results := f.publish(s, all...)
		f.want(results[4], sink.Reject, sink.ClassOversize, "is 2048 bytes")
		f.delivered(slices.Delete(results, 4, 5)...)
		if n := len(f.mock.Messages(orders)); n != 29 {
			f.Errorf("%d messages were stored, want 29", n)
		}
		f.mock.Create(orders, map[string]string{"MaximumMessageSize": "1048576"})
		f.send(s, message("k", strings.Repeat("x", 300<<10)))
	})
}

// An emulator or a proxy can have a lower limit than AWS, which the attributes do not show.
func TestUnreportedSizeLimit(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		f.failBatches(awstest.Fault{Request: &awstest.Error{Status: 413}})
		f.want(f.publish(f.open(options{}), message("k", "x"))[0], sink.Reject, sink.ClassOversize, "is not reported; the default is")
	})
}

func TestCheck(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		if err := f.open(options{}).Check(f.Context()); err != nil {
			f.Error(err)
		}
		if err := f.open(options{target: "absent"}).Check(f.Context()); err == nil || !strings.Contains(err.Error(), "absent") {
			f.Errorf("a missing target: %v", err)
		}
		f.mock.Inject(func(r awstest.Request) (fault awstest.Fault) {
			if strings.HasSuffix(r.Action, "Attributes") {
				fault.Request = &awstest.Error{Status: 403, Code: "AccessDenied"}
			}
			return fault
		})
		if err := f.open(options{}).Check(f.Context()); err != nil {
			f.Errorf("with the minimal policy: %v", err)
		}
		if n := len(f.mock.Batches()); n != 0 {
			f.Errorf("Check sent %d batches", n)
		}
	})
}

// Each response releases only a few successors, which must share requests.
func TestSuccessorsShareRequests(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		all := messages(400, "x")
		for i := 0; i < 400; i += 5 {
			all = append(all, message(all[i].Key, "y"))
		}
		f.delivered(f.publish(f.open(options{}), all...)...)
		if n := len(f.mock.Batches()); n > 51 {
			f.Errorf("%d requests for 480 messages, want at most 51", n)
		}
	})
}
