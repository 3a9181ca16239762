package awsbatch_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/awstest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
	"github.com/outrider-dev/outrider/sqssink"
)

func (f fixture) wantDecoded(e awstest.Entry, m sink.Message) {
	f.Helper()
	want := sinktest.Headers(m)
	want["key"] = m.Key
	if payload, headers, err := sqssink.Decode(e.Received()); err != nil || string(payload) != string(m.Payload) || !maps.Equal(headers, want) {
		f.Errorf("decoded %q, %q, %v; want %q, %q", payload, headers, err, m.Payload, want)
	}
}

func TestBodies(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		s := f.open(options{})
		for _, tc := range []struct{ payload, body, encoding string }{
			{"{\"a\":\t\"日本 😀 \uFFFD\"}\r\n", "{\"a\":\t\"日本 😀 \uFFFD\"}\r\n", ""},
			{"", "(empty)", "empty"}, {"(empty)", "(empty)", ""},
			{"\x00", "AA==", "base64"}, {"\xff", "/w==", "base64"}, {"\uFFFE", "77++", "base64"}, {"\xed\xa0\x80", "7aCA", "base64"},
		} {
			m := message("k", tc.payload)
			e := f.send(s, m)
			if encoding := e.Attributes["outrider-encoding"].Value; e.Body != tc.body || encoding != tc.encoding {
				f.Errorf("%q was sent as %q with encoding %q", tc.payload, e.Body, encoding)
			}
			f.wantDecoded(e, m)
		}
	})
}

func TestHeadersThatAreNotValidAttributes(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		s := f.open(options{})
		for name, value := range map[string]string{"a b": "v", "AWS.x": "v", "amazon.x": "v", ".a": "v", "a.": "v", "a..b": "v", "ü": "v", strings.Repeat("n", 257): "v",
			"outrider-encoding": "base64", "outrider-headers": "{}", "empty": "", "nul": "\x00", "nonchar": "\uFFFF"} {
			m := message("k", "x")
			m.Headers = map[string]string{name: value}
			f.wantDecoded(f.send(s, m), m)
		}
		m := message("k", "x")
		m.Headers = map[string]string{"quoted": `"v"`}
		e := f.send(s, m)
		if _, plain := e.Attributes["quoted"]; plain == f.sns || f.sns && strings.Contains(e.Attributes["outrider-headers"].Value, `"`) {
			f.Errorf("a value with quotes: %v", e.Attributes)
		}
		f.wantDecoded(e, m)
	})
}

func TestInvalidHeaderFailsOnlyItsMessage(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		all := messages(3, "x")
		all[0].Headers, all[1].Headers = map[string]string{"bytes": "\xff"}, map[string]string{"tenant": "\x00"}
		results := f.publish(f.open(options{attributes: []string{"tenant"}}), all...)
		f.want(results[0], sink.Reject, sink.ClassInvalid, "bytes", "UTF-8")
		f.want(results[1], sink.Reject, sink.ClassInvalid, "tenant", "control characters")
		f.delivered(results[2])
	})
}

func TestAttributeLimit(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		pinned := []string{"u", "v", "w", "x", "y", "z"}
		s, m := f.open(options{attributes: pinned}), message("k", "x")
		m.Headers = map[string]string{"a": "1", "b": "2"}
		if e := f.send(s, m); len(e.Attributes) != 10 || e.Attributes["outrider-headers"].Value != "" {
			f.Errorf("10 headers were sent as %v", e.Attributes)
		}
		m.Payload, m.Headers["replay_id"] = []byte{0}, "1"
		for _, name := range pinned {
			m.Headers[name] = "pinned"
		}
		e := f.send(s, m)
		for _, name := range append(pinned, "id", "type") {
			if e.Attributes[name].Type != "String" {
				f.Errorf("%s is not an attribute: %v", name, e.Attributes)
			}
		}
		f.wantDecoded(e, m)
	})
}

func TestGroups(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		s, long := f.open(options{}), strings.Repeat("k", 128)
		groups := map[string]bool{}
		for key, prefix := range map[string]string{"order/42": "order/42", long: long, "käse 1": "k%C3%A4se%201",
			long + "a": long[:95] + "~", long + "b": long[:95] + "~", strings.Repeat("日", 50): "%E6%97%A5"} {
			m := message(key, "x")
			e := f.send(s, m)
			if !strings.HasPrefix(e.Group, prefix) || groups[e.Group] || f.send(s, message(key, "y")).Group != e.Group {
				f.Errorf("key %q has the group %q", key, e.Group)
			}
			groups[e.Group] = true
			f.wantDecoded(e, m)
		}
		if m := message("", "x"); f.send(s, m).Group != m.ID {
			f.Error("an event without a key does not have a group of its own")
		}
		for fair, want := range map[bool]string{false: "", true: "k"} {
			f.mock.Create("standard", nil)
			f.delivered(f.publish(f.open(options{target: "standard", fairQueues: fair}), message("k", "x"))...)
			if group := f.mock.Messages("standard")[0].Group; group != want {
				f.Errorf("fair queues %v: the group is %q, want %q", fair, group, want)
			}
		}
	})
}

func TestTargets(t *testing.T) {
	t.Parallel()
	forEachService(t, func(f fixture) {
		s := f.open(options{})
		regions := map[string]string{"210987654321/" + orders: awstest.Region, "arn:aws:sns:eu-west-1:123456789012:" + orders: "eu-west-1"}
		if !f.sns { // every request goes to the mock, which is the configured endpoint
			regions = map[string]string{"arn:aws:sqs:eu-west-1:123456789012:" + orders: "eu-west-1", f.mock.URL + "/123456789012/" + orders: awstest.Region}
		}
		for target, region := range regions {
			m := message("k", "x")
			m.To = target
			f.send(s, m)
			if batches := f.mock.Batches(); batches[len(batches)-1].Region != region {
				f.Errorf("%s was not signed for %s", target, region)
			}
		}
		for _, target := range []string{"a b", "orders.events", "12/orders", "arn:aws:s3:::orders", strings.Repeat("x", 257)} {
			m := message("k", "x")
			m.To = target
			f.want(f.publish(s, m)[0], sink.Reject, sink.ClassNoTarget)
		}
	})
}

func TestStandardQueueOnElasticMQ(t *testing.T) {
	t.Parallel()
	f, endpoint, name := fixture{T: t, mock: &awstest.Mock{}}, testdb.SQS(t), awstest.Name("")
	emulator := awstest.NewEmulator(t, endpoint)
	s, all := f.open(options{endpoint: endpoint, target: emulator.CreateQueue(name)}), messages(5, "x")
	all[2].Payload = []byte(strings.Repeat("x", 300<<10))
	results := f.publish(s, all...)
	f.want(results[2], sink.Reject, sink.ClassOversize, "MaximumMessageSize")
	f.delivered(results[0], results[1], results[3], results[4])
	if n := len(emulator.Receive(name, 4)); n != 4 {
		t.Errorf("received %d messages, want 4", n)
	}
}

func TestFilterPolicyOnMoto(t *testing.T) {
	t.Parallel()
	f, endpoint, name := fixture{T: t, sns: true, mock: &awstest.Mock{}}, testdb.SNS(t), awstest.Name("")
	emulator := awstest.NewEmulator(t, endpoint)
	topic := emulator.CreateTopic(name, `{"type": ["OrderPlaced"], "tenant": ["acme"]}`)
	all := messages(2, "x")
	for i, tenant := range []string{"other", "acme"} {
		all[i].Headers = map[string]string{"a": "1", "b": "2", "c": "3", "d": "4", "e": "5", "tenant": tenant}
	}
	f.delivered(f.publish(f.open(options{endpoint: endpoint, target: topic, attributes: []string{"tenant"}}), all...)...)
	received := emulator.Receive(name, 1)
	if _, headers, err := sqssink.Decode(received[0]); err != nil || len(received) != 1 || headers["id"] != all[1].ID || headers["e"] != "5" {
		t.Errorf("received %d messages, the first with %v: %v", len(received), headers, err)
	}
}
