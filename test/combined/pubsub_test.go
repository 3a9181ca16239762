package combined

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/pubsubtest"
)

// startPubSub starts the server of the destination pubsub.
func (d *deployment) startPubSub() *pubsubtest.Server {
	server := pubsubtest.New(d.t, pubsubtest.Config{Permissions: []string{"pubsub.topics.publish"}})
	for _, topic := range []string{"orders", "shipments", "dead-letters"} {
		server.CreateTopic(topic)
		server.Subscribe(topic, topic, true)
	}
	d.settings.Brokers.PubSub = server.Address
	return server
}

func readPubSub(server *pubsubtest.Server, topics ...string) reader {
	return func() (bodies []string) {
		for _, topic := range topics {
			for _, m := range server.Published(topic) {
				bodies = append(bodies, string(m.Data))
			}
		}
		return bodies
	}
}

// pubSubScenario takes the destination pubsub of a MySQL source through faults and their repair.
type pubSubScenario struct {
	*deployment
	server *pubsubtest.Server
}

func TestPubSub(t *testing.T) {
	t.Parallel()
	var s pubSubScenario
	s.deployment = newDeployment(t, variant{native, "mysql", "table", nil, ""}, func(d *deployment) {
		d.settings.Copies, d.settings.Corrected = []string{"pubsub"}, true
		s.server = d.startPubSub()
	})
	s.editConfigurations("published: 1s", "published: 1h") // replay needs the rows
	s.startWithHungCheck()
	s.surviveOutages()
	s.redriveInOrder()
	s.pauseAndReload()
	s.diagnose()
}

func (s *pubSubScenario) editConfigurations(from, to string) {
	for _, role := range roles {
		text, err := os.ReadFile(s.path(string(role) + ".yaml"))
		check(s.t, err)
		s.writeFile(string(role)+".yaml", strings.ReplaceAll(string(text), from, to))
	}
}

// awaitTopic waits until a topic has exactly these events, in this order.
func (s *pubSubScenario) awaitTopic(topic string, want ...string) {
	s.t.Helper()
	testkit.Eventually(s.t, func() error {
		var got []string
		for _, body := range readPubSub(s.server, topic)() {
			if ref := referenceIn(body); ref != "" {
				got = append(got, ref)
			}
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("%s has %v, want %v", topic, got, want)
		}
		return nil
	})
}

func (s *pubSubScenario) awaitOutput(want string, args ...string) {
	s.t.Helper()
	testkit.Eventually(s.t, func() error {
		if r := s.local(grants.Viewer, args...); !strings.Contains(r.stdout, want) {
			return fmt.Errorf("want %q in %v", want, r)
		}
		return nil
	})
}

func (s *pubSubScenario) perform(verb string, args ...string) {
	s.t.Helper()
	preview := s.run(grants.Operator, slices.Concat([]string{verb}, args, []string{"--destination", "pubsub", "--dry-run", "-o", "json"})...)
	s.run(grants.Operator, verb, "--token", decode[struct{ Token string }](s.t, preview).Token, "--reason", "repaired")
}

// startWithHungCheck delivers an event while the check at startup still waits.
func (s *pubSubScenario) startWithHungCheck() {
	s.server.Intercept(func(ctx context.Context, call pubsubtest.Call) error {
		if call.Publish == nil {
			<-ctx.Done()
		}
		return ctx.Err()
	})
	s.db.enqueue(newEvent("plain-1"))
	s.startRelay()
	s.awaitTopic("orders", "plain-1")
	if startup, _, _ := strings.Cut(s.relayLog(), "relaying"); strings.Contains(startup, "destination is unavailable") {
		s.t.Errorf("the relay waited for the check:\n%s", startup)
	}
}

// surviveOutages relies on max_attempts: 1. An event would fail if an outage used an attempt.
func (s *pubSubScenario) surviveOutages() {
	s.db.enqueue(newEvent("plain-2"))
	s.awaitTopic("orders", "plain-1", "plain-2")
	for i, code := range []codes.Code{codes.ResourceExhausted, codes.Unauthenticated, codes.Unavailable} {
		s.server.Intercept(func(context.Context, pubsubtest.Call) error { return status.Error(code, "injected") })
		if i == 0 {
			s.db.enqueue(newEvent("delayed-1"))
		}
		s.awaitOutput(code.String(), "status")
	}
	s.server.Intercept(nil)
	s.awaitTopic("orders", "plain-1", "plain-2", "delayed-1")
	s.awaitTopic("dead-letters")
	s.server.ClearMessages()
}

// redriveInOrder has the topic refuse each request that contains one particular event.
func (s *pubSubScenario) redriveInOrder() {
	s.server.Intercept(func(_ context.Context, call pubsubtest.Call) error {
		for _, m := range call.Publish.GetMessages() {
			if referenceIn(string(m.Data)) == "item-2" && call.Publish.Topic == pubsubtest.TopicName("orders") {
				return status.Error(codes.InvalidArgument, "Message failed schema validation")
			}
		}
		return nil
	})
	awaitPause(s.t, func() string { return s.run(grants.Operator, "pause", "pubsub", "--reason", "one request") })
	for _, ref := range []string{"item-1", "item-2", "item-3"} {
		s.db.enqueue(event{ref: ref, key: "cart", eventType: placed})
	}
	s.awaitTopic("orders")
	s.run(grants.Operator, "resume", "pubsub")
	s.awaitTopic("dead-letters", "item-2")
	s.awaitOutput("schema validation", "failures")
	s.awaitTopic("orders", "item-1")
	if m := s.server.Published("dead-letters")[0]; m.OrderingKey != "cart" || m.Attributes["dead_letter_class"] != "invalid" {
		s.t.Errorf("dead letter: %+v", m)
	}

	s.server.Intercept(nil)
	s.perform("redrive", "--all")
	s.awaitTopic("orders", "item-1", "item-2", "item-3")
	s.perform("replay", "--where", "aggregate_id:item-1")
	s.awaitTopic("orders", "item-1", "item-2", "item-3", "item-1")
}

// pauseAndReload moves the destination to another server while an event waits.
func (s *pubSubScenario) pauseAndReload() {
	awaitPause(s.t, func() string { return s.remote(access.Operator, "pause", "pubsub", "--reason", "move").want(s.t, 0) })
	s.db.enqueue(event{ref: "moved-1", key: "moved-1", eventType: shipped})
	previous := s.server
	s.server = s.startPubSub()
	s.editConfigurations(previous.Address, s.server.Address)
	s.remote(access.Admin, "reload").want(s.t, 0)
	s.run(grants.Operator, "resume", "pubsub")
	s.awaitTopic("shipments", "moved-1")
	if stale := readPubSub(previous, "shipments")(); len(stale) > 0 {
		s.t.Errorf("the previous server received %v", stale)
	}
}

func (s *pubSubScenario) diagnose() {
	s.server.Subscribe("orders", "audit", false)
	s.awaitOutput("subscriptions/audit", "doctor")
	s.server.Intercept(func(_ context.Context, call pubsubtest.Call) error {
		if call.Publish == nil && call.Method != "TestIamPermissions" {
			return status.Error(codes.PermissionDenied, "only roles/pubsub.publisher")
		}
		return nil
	})
	r := s.local(grants.Viewer, "doctor")
	if !strings.Contains(r.stdout, "destination-unverified") || strings.Contains(r.stdout, "destination-unavailable") {
		s.t.Errorf("with the minimal role: %v", r)
	}
}
