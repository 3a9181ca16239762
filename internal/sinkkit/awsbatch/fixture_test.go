package awsbatch_test

import (
	"cmp"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/awstest"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/snssink"
	"github.com/outrider-dev/outrider/sqssink"
)

const orders = "orders.fifo"

// fixture is a mock with the target orders, for one of the two sinks.
type fixture struct {
	*testing.T
	mock *awstest.Mock
	sns  bool
}

func forEachService(t *testing.T, test func(f fixture)) {
	t.Helper()
	for _, service := range []string{"sqs", "sns"} {
		t.Run(service, func(t *testing.T) {
			t.Parallel()
			mock := awstest.NewMock()
			t.Cleanup(mock.Close)
			mock.Create(orders, nil)
			test(fixture{t, mock, service == "sns"})
		})
	}
}

type options struct {
	target, destination, endpoint string
	attributes                    []string
	fairQueues                    bool
	maxInFlight                   int
	timeout                       time.Duration
	credentials                   aws.CredentialsProvider
}

type checkedSink interface {
	sink.Sink
	sink.Checker
}

func (f fixture) open(o options) (s checkedSink) {
	f.Helper()
	if o.credentials == nil {
		o.credentials = awstest.Credentials()
	}
	endpoint, rules, timeout := cmp.Or(o.endpoint, f.mock.URL), awstest.Rules(f.T, cmp.Or(o.target, orders)), cmp.Or(o.timeout, time.Minute)
	var err error
	if f.sns {
		s, err = snssink.New(snssink.Config{Region: awstest.Region, Account: awstest.Account, Endpoint: endpoint, Credentials: o.credentials, Topics: rules,
			Destination: o.destination, Attributes: o.attributes, FairQueues: o.fairQueues, MaxInFlight: o.maxInFlight, Timeout: timeout})
	} else {
		s, err = sqssink.New(sqssink.Config{Region: awstest.Region, Endpoint: endpoint, Credentials: o.credentials, Queues: rules,
			Destination: o.destination, Attributes: o.attributes, FairQueues: o.fairQueues, MaxInFlight: o.maxInFlight, Timeout: timeout})
	}
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { s.Close(f.Context()) })
	return s
}

var serial atomic.Int64

func message(key, payload string) sink.Message {
	row := fmt.Sprint(serial.Add(1))
	return sink.Message{Record: &outrider.Record{Row: row, CreatedAt: time.Now(), Sequence: outrider.Sequence{Page: 1}, Event: outrider.Event{
		ID: "event-" + row, Type: "OrderPlaced", AggregateType: "order", AggregateID: "1", Key: key, ContentType: "application/json", Payload: []byte(payload)}}}
}

// messages returns n messages with different keys.
func messages(n int, payload string) (all []sink.Message) {
	for i := range n {
		all = append(all, message(fmt.Sprint("key-", i), payload))
	}
	return all
}

func (f fixture) publish(s sink.Sink, all ...sink.Message) []sink.Result {
	results := make([]sink.Result, len(all))
	s.Publish(f.Context(), sink.Batch{Messages: all, Report: func(i int, r sink.Result) { results[i] = r }})
	return results
}

func (f fixture) want(r sink.Result, status sink.Status, class sink.Class, texts ...string) {
	f.Helper()
	if r.Status != status || r.Class != class {
		f.Errorf("got %v %q (%v), want %v %q", r.Status, r.Class, r.Err, status, class)
	}
	for _, text := range texts {
		if got := fmt.Sprint(r.Err, outrider.Hint(r.Err)); !strings.Contains(got, text) {
			f.Errorf("the error %q lacks %q", got, text)
		}
	}
}

func (f fixture) delivered(results ...sink.Result) {
	f.Helper()
	for _, r := range results {
		f.want(r, sink.Delivered, sink.ClassNone)
	}
}

// failBatches applies a fault to each request with messages.
func (f fixture) failBatches(fault awstest.Fault) {
	f.mock.Inject(func(r awstest.Request) awstest.Fault {
		if len(r.Entries) == 0 {
			return awstest.Fault{}
		}
		return fault
	})
}

// send delivers a message to orders, and returns it as the service stored it.
func (f fixture) send(s sink.Sink, m sink.Message) awstest.Entry {
	f.Helper()
	before := len(f.mock.Messages(orders))
	f.delivered(f.publish(s, m)...)
	stored := f.mock.Messages(orders)
	if len(stored) != before+1 {
		f.Fatalf("the message %s was not stored", m.ID)
	}
	return stored[before]
}

func (f fixture) wantBodies(want string) {
	f.Helper()
	var bodies []string
	for _, e := range f.mock.Messages(orders) {
		bodies = append(bodies, e.Body)
	}
	if got := strings.Join(bodies, " "); got != want {
		f.Errorf("stored %q, want %q", got, want)
	}
}
