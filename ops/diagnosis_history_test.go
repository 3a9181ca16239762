package ops_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/cause"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

func TestHTMLResponsesAreReported(t *testing.T) {
	onDatabases(t, []string{"sqlite"}, func(f *fixture) {
		if _, ok := f.store.(store.Historian); !ok {
			f.Skip("this store keeps no receipts")
		}
		b := &bulkFixture{fixture: f, table: "outbox_events", events: f.store.(bulkStore)}
		b.service = b.newService(ops.ServiceConfig{Settings: []ops.DeliverySettings{{Destination: "crm", Target: "https://crm.test"}}})
		proxy := memsink.New(memsink.Config{Decide: func(_ context.Context, m sink.Message) sink.Result {
			if m.Row >= "3" && m.Row <= "5" {
				return sink.Result{Status: sink.Delivered, Receipt: "200" + cause.HTMLPage}
			}
			return sink.Result{Status: sink.Delivered, Receipt: "200"}
		}})
		r, err := relay.New(patient.Relay(relay.Config{Store: b.events, Logger: slog.New(slog.DiscardHandler), PollMax: 20 * time.Millisecond,
			Destinations: []relay.Destination{{Name: "crm", Sink: proxy}}}))
		f.check(err)
		f.background(func(ctx context.Context) { _ = r.Run(ctx) })
		after := func(n int) ops.Finding {
			b.add(n, 1)
			b.await(store.Published, b.added)
			return f.reason(b.service, "response-html")
		}
		equal(f, "the finding for ordinary responses", after(2), ops.Finding{})
		found := after(3)
		equal(f, "the message", found.Message, "3 events for crm count as delivered, but the response was an HTML page, such as a login page")
		equal(f, "the replay", found.Next, "outrider replay --destination crm --where 'state:published row:3..' --dry-run")
		equal(f, "the finding after the repair", after(1), ops.Finding{})
		for row, want := range map[string]bool{"2": false, "4": true, "6": false} {
			x, err := b.service.Explain(f.Context(), ops.DiagnosisRequest{ID: row})
			f.check(err)
			equal(f, "explain mentions the page for row "+row, strings.Contains(x.Explanations[0].Reasons[0].Text, "http.answer_type"), want)
		}
	})
}
