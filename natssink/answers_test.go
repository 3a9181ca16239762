package natssink

import (
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
)

// A message that is in no place of the stream has not been delivered, nor refused,
// though it is called a copy: of a try that the other replicas may yet get, or never.
func TestCopyOfWhatNoStreamHolds(t *testing.T) {
	url := embedded(t)
	nc, err := nats.Connect(url, nats.Timeout(sinktest.Patience))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	answers := map[string]string{
		"v2_10": `{"stream":"S", "seq":0,"duplicate": true}`,
		"v2_11": `{"error":{"code":409,"err_code":10158,"description":"duplicate message id is in process"},"stream":"S","seq":0}`,
	}
	for subject, answer := range answers {
		if _, err := nc.Subscribe(subject, func(m *nats.Msg) { _ = m.Respond([]byte(answer)) }); err != nil {
			t.Fatal(err)
		}
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	s := closeLater(t, open(t, Config{URLs: []string{url}}))
	for subject := range answers {
		rs := publish(s, message(subject, "1", "k"), message(subject, "2", "k"))
		want(t, subject, rs[0], sink.Unknown, sink.ClassTimeout)
		want(t, subject+", behind it", rs[1], sink.NotSent, sink.ClassHeld)
	}
}

// A stream that keeps by interest drops what no consumer wants. Old servers then say of
// each copy that it is nowhere; it comes to an end all the same.
func TestCopyThatNobodyWants(t *testing.T) {
	for name, url := range map[string]string{"embedded": embedded(t), "real": testdb.NATS(t)} {
		t.Run(name, func(t *testing.T) {
			stream := newStream(t, jetStream(t, url), func(c *jetstream.StreamConfig) {
				c.Retention, c.Duplicates = jetstream.InterestPolicy, 200*time.Millisecond
			})
			s := closeLater(t, open(t, Config{URLs: []string{url}}))
			want(t, "the first", publish(s, message(stream+".a", "1", "k"))[0], sink.Delivered, sink.ClassNone)
			testkit.Until(t, "the delivery of a copy", func() bool {
				r := publish(s, message(stream+".a", "1", "k"))[0]
				if r.Status != sink.Delivered && r.Status != sink.Unknown {
					t.Fatalf("a copy: %+v", r)
				}
				return r.Status == sink.Delivered
			})
		})
	}
}

// Of all that a server can say no with, this is final and no more. What passes must not
// make an event FAILED at once, and a code of a later version may be one that passes.
func TestWhatIsFinal(t *testing.T) {
	say := func(e *server.ApiError) sink.Result {
		return verdict(&jetstream.APIError{Code: e.Code, ErrorCode: jetstream.ErrorCode(e.ErrCode), Description: e.Description})
	}
	final := map[server.ErrorIdentifier]bool{
		server.JSStreamMessageExceedsMaximumErr: true, server.JSStreamHeaderExceedsMaximumErr: true,
	}
	for id, e := range server.ApiErrors {
		if got := say(e).Status == sink.Reject; got != final[id] {
			t.Errorf("%d %q is final: %v", e.ErrCode, e.Description, got)
		}
	}
	for _, test := range []struct {
		e      *server.ApiError
		status sink.Status
		class  sink.Class
	}{
		{server.NewJSStreamMessageExceedsMaximumError(), sink.Reject, sink.ClassOversize},
		{server.NewJSStreamHeaderExceedsMaximumError(), sink.Reject, sink.ClassOversize},
		{server.NewJSStreamStoreFailedError(server.ErrMsgTooLarge), sink.Reject, sink.ClassOversize},
		{server.NewJSStreamStoreFailedError(server.ErrMaxBytes), sink.Retry, sink.ClassThrottled},
		{server.NewJSAccountResourcesExceededError(), sink.Retry, sink.ClassThrottled},
		{server.NewJSInsufficientResourcesError(), sink.Retry, sink.ClassThrottled},
		{server.NewJSStorageResourcesExceededError(), sink.Retry, sink.ClassThrottled},
		{server.NewJSMemoryResourcesExceededError(), sink.Retry, sink.ClassThrottled},
		{server.NewJSStreamTooManyRequestsError(), sink.Retry, sink.ClassThrottled},
		{server.NewJSStreamDuplicateMessageConflictError(), sink.Unknown, sink.ClassTimeout},
		{server.NewJSStreamSequenceNotMatchError(), sink.Unknown, sink.ClassOther},
		{server.NewJSStreamSealedError(), sink.Retry, sink.ClassRefused},
		{server.NewJSNoLimitsError(), sink.Retry, sink.ClassRefused},
		{&server.ApiError{Code: 400, ErrCode: 19999, Description: "not heard of yet"}, sink.Retry, sink.ClassRefused},
	} {
		want(t, test.e.Description, say(test.e), test.status, test.class)
	}
}
