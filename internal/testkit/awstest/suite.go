package awstest

import (
	"context"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
)

// EnvSlow enables the parts of the conformance suite that send hundreds of messages to the emulators.
const EnvSlow = "OUTRIDER_TEST_AWS_SLOW"

// Driver is how the conformance suite reaches sqssink or snssink.
type Driver struct {
	Open func(t *testing.T, endpoint string, targets route.Rules, dial func(ctx context.Context, network, address string) (net.Conn, error)) sink.Sink
	// Decode is sqssink.Decode.
	Decode func(types.Message) ([]byte, map[string]string, error)
	// Fits is the size of a binary payload that the destination accepts.
	Fits int
}

// Rules returns a rule that sends every event to target.
func Rules(t *testing.T, target string) route.Rules {
	t.Helper()
	to, err := route.ParseTemplate(target)
	if err != nil {
		t.Fatal(err)
	}
	return route.Rules{{To: to}}
}

// OnMock returns the harness for a Mock. suffix is "" or ".fifo".
func (d Driver) OnMock(suffix string) sinktest.Harness {
	return sinktest.Harness{ChecksLease: true, New: func(t *testing.T) sinktest.Env {
		m := NewMock()
		t.Cleanup(m.Close)
		busy := Name(suffix)
		m.Inject(func(r Request) (f Fault) {
			f.Entries = map[string]Error{}
			for _, e := range r.Entries {
				if r.Target == busy {
					f.Entries[e.Body] = Error{http.StatusInternalServerError, "InternalError", "Try again later."}
				}
				if e.Body == "poison" {
					f.Request = &Error{http.StatusBadRequest, "InvalidMessageContents", "The message is refused."}
				}
			}
			return f
		})
		env := d.env(t, m.URL, suffix, func(name string) { m.Create(name, nil) }, func(name string, _ int) (all []types.Message) {
			for _, e := range m.Messages(name) {
				all = append(all, e.Received())
			}
			return all
		})
		env.Poison = func(m *sink.Message) { m.Payload = []byte("poison") }
		env.Refusing = func(*testing.T) string {
			m.Create(busy, nil)
			return busy
		}
		return env
	}}
}

// OnEmulator returns the harness for FIFO targets on the emulator at endpoint.
func (d Driver) OnEmulator(endpoint string, create func(e *Emulator, name string)) sinktest.Harness {
	return sinktest.Harness{ChecksLease: true, New: func(t *testing.T) sinktest.Env {
		for _, slow := range []string{"Thousands", "Concurrent", "Overlap", "Outage", "Goroutines", "Places", "Cancel"} {
			if strings.HasSuffix(t.Name(), "/"+slow) && os.Getenv(EnvSlow) == "" {
				t.Skip("make test-aws runs this test on the emulator")
			}
		}
		e := NewEmulator(t, endpoint)
		return d.env(t, endpoint, ".fifo", func(name string) { create(e, name) }, e.Receive)
	}}
}

func (d Driver) env(t *testing.T, endpoint, suffix string, create func(name string), receive func(name string, n int) []types.Message) sinktest.Env {
	t.Helper()
	network, place, other, missing := sinktest.NewNetwork(), Name(suffix), Name(suffix), Name(suffix)
	create(place)
	create(other)
	return sinktest.Env{
		Open:  func(t *testing.T) sink.Sink { return d.Open(t, endpoint, Rules(t, place), network.Dial) },
		Place: place, OtherPlace: other, Missing: missing, Make: func(*testing.T) { create(missing) },
		MaxBytes: 1 << 20, Fits: d.Fits, DistinguishesRows: true,
		Stall: network.Stall, Left: network.Left, Break: network.Break,
		Read: func(t *testing.T, place string, n int) (all []sinktest.Arrived) {
			for _, m := range receive(place, n) {
				payload, headers, err := d.Decode(m)
				if err != nil {
					t.Fatal(err)
				}
				a := sinktest.Arrived{Place: place, ID: headers["id"], Payload: payload, Headers: headers}
				a.Key, a.HasKey = headers["key"]
				delete(headers, "key")
				all = append(all, a)
			}
			return all
		},
	}
}

// Received returns the entry as an SQS consumer receives it.
func (e Entry) Received() types.Message {
	m := types.Message{Body: &e.Body, MessageAttributes: map[string]types.MessageAttributeValue{}}
	for name, a := range e.Attributes {
		m.MessageAttributes[name] = types.MessageAttributeValue{DataType: &a.Type, StringValue: &a.Value}
	}
	return m
}
