package service

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func TestFieldsCompleteTheFile(t *testing.T) {
	t.Parallel()
	c, err := Config{
		Database: "app:p@ss/word@tcp(db.invalid)/shop", InboxRetention: time.Hour,
		YAML: []byte("sources: [{retention: {published: 2d}}]\ndestinations: [{name: events, kafka: {client_id: shop}, retry: {cap: 1m}}]"),
		Destinations: []Destination{{Name: "events", URL: "kafka://broker.invalid:9092/orders", Retry: relay.Retry{Immediate: -1, MaxAttempts: -7},
			SLA: 2 * time.Minute, TypeSLAs: map[string]time.Duration{"Paid": time.Second}}},
		Tasks:  map[string]task.Type{"Mail": {Do: func(context.Context, *store.Task) error { return nil }}},
		Worker: Worker{SLA: 3 * time.Hour},
	}.parse()
	if err != nil {
		t.Fatal(err)
	}
	s, d := c.Sources[0], c.Destinations[0]
	for want, got := range map[string][]any{
		"[db 48h0m0s 1h0m0s]":                 {s.Name, s.Retention.Published, s.Retention.Inbox},
		"[[broker.invalid:9092] shop orders]": {d.Kafka.Brokers, d.Kafka.ClientID, d.To},
		"[0 1s 1m0s -1]":                      {d.Retry.Immediate, d.Retry.Base, d.Retry.Cap, d.Retry.MaxAttempts},
		"[2m0s [{Paid 1s}] 3h0m0s]":           {d.SLA.MaxAge, d.SLA.EventTypes, c.Workers[0].SLA.MaxAge},
	} {
		if fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
	if c.Redact("p@ss/word") == "p@ss/word" {
		t.Error("the password is not masked")
	}
}
