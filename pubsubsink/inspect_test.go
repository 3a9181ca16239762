package pubsubsink

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/outrider-dev/outrider/internal/testkit/pubsubtest"
	"github.com/outrider-dev/outrider/route"
)

func rules(t *testing.T, topic string) route.Rules {
	t.Helper()
	rule, err := route.ParseRule("", topic)
	check(t, err)
	return route.Rules{rule}
}

func TestInspect(t *testing.T) {
	t.Parallel()
	publisher, reads := []string{publishPermission}, []string{"GetTopic", "ListTopicSubscriptions", "GetSubscription"}
	unordered := []string{"projects/shop/subscriptions/audit"}
	for name, c := range map[string]struct {
		topic       string
		permissions []string
		refused     []string // methods
		code        codes.Code
		report      TopicReport
		problem     string // in the error of Check
	}{
		"viewer":              {topic: "orders", permissions: publisher, report: TopicReport{PermissionChecked: true, Listed: true, Unordered: unordered}},
		"emulator":            {topic: "orders", report: TopicReport{Listed: true, Unordered: unordered}},
		"publisher only":      {topic: "orders", permissions: publisher, refused: reads, code: codes.PermissionDenied, report: TopicReport{PermissionChecked: true}},
		"viewer of the topic": {topic: "orders", refused: reads[2:], code: codes.PermissionDenied, report: TopicReport{Listed: true, Incomplete: true}},
		"no subscription":     {topic: "lonely", report: TopicReport{Listed: true, Discards: true}, problem: "discards its messages"},
		"retention":           {topic: "retained", report: TopicReport{Listed: true}},
		"may not publish":     {topic: "orders", permissions: []string{}, problem: publishPermission},
		"missing topic":       {topic: "missing", problem: "topics/missing"},
		"unavailable":         {topic: "orders", refused: reads, code: codes.Unavailable, problem: "Unavailable"},
		"template":            {topic: "{type}"},
		"template, no login":  {topic: "{type}", refused: reads, code: codes.Unauthenticated, problem: "Unauthenticated"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := newServer(t, pubsubtest.Config{Permissions: c.permissions})
			server.Subscribe("orders", "billing", true)
			server.Subscribe("orders", "audit", false)
			server.CreateTopic("lonely")
			_, err := server.GServer.CreateTopic(t.Context(), &pubsubpb.Topic{Name: pubsubtest.TopicName("retained"), MessageRetentionDuration: durationpb.New(time.Hour)})
			check(t, err)
			server.Intercept(func(_ context.Context, call pubsubtest.Call) error {
				if slices.Contains(c.refused, call.Method) {
					return status.Error(c.code, "refused")
				}
				return nil
			})
			s := open(t, Config{Emulator: server.Address, Topics: rules(t, c.topic)})
			if err := s.Check(t.Context()); (err == nil) != (c.problem == "") || err != nil && !strings.Contains(err.Error(), c.problem) {
				t.Errorf("Check: got %v, want %q", err, c.problem)
			}
			var expected []TopicReport
			if c.report.Listed || c.report.PermissionChecked {
				c.report.Topic = pubsubtest.TopicName(c.topic)
				expected = append(expected, c.report)
			}
			if reports, _ := s.Inspect(t.Context()); !reflect.DeepEqual(reports, expected) {
				t.Errorf("Inspect: got %+v, want %+v", reports, expected)
			}
			if len(server.Messages()) > 0 {
				t.Error("a message was published")
			}
		})
	}
}
