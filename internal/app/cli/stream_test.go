package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
)

// Two destinations may write to one stream, which drops what it has by id: each
// event is there once for each of them.
func TestDestinationsShareAStream(t *testing.T) {
	t.Parallel()
	url, stream := jetStream(t)
	file := filepath.Join(t.TempDir(), "shop.db")
	mustRun(t, "migrate", "up", "--db", "sqlite:"+file)
	const count = 50
	enqueue(t, "sqlite:"+file, count)
	conf := writeConfig(t, fmt.Sprintf(`
listen: "off"
sources: [{name: shop, sqlite: {path: %[1]q}}]
destinations:
- {name: orders, nats: {urls: [%[2]q]}, to: shop.orders, from: earliest}
- {name: audit, nats: {urls: [%[2]q]}, to: shop.audit, from: earliest}
- {name: copy, nats: {urls: [%[2]q]}, to: shop.audit, from: earliest}
`, file, url))
	p := start(t, "run", "-c", conf)
	c, err := stream.OrderedConsumer(t.Context(), jetstream.OrderedConsumerConfig{})
	if err != nil {
		t.Fatal(err)
	}
	m, err := c.Messages()
	if err != nil {
		t.Fatal(err)
	}
	defer m.Stop()
	got := map[string][]string{} // destinations of each event
	for range 3 * count {
		msg, err := m.Next(jetstream.NextMaxWait(limit))
		if err != nil {
			t.Fatalf("%v; of %d events some have arrived: %v\n%s", err, count, got, p.said())
		}
		id := msg.Headers().Get("id")
		got[id] = append(got[id], msg.Headers().Get("Nats-Msg-Id")[len(id):])
	}
	for id, to := range got {
		if slices.Sort(to); !slices.Equal(to, []string{"/audit", "/copy", "/orders"}) {
			t.Errorf("event %s arrived by %v", id, to)
		}
	}
	if len(got) != count {
		t.Errorf("%d events arrived, want %d", len(got), count)
	}
	p.signal(t, os.Interrupt)
	if code := p.end(t); code != 0 {
		t.Errorf("exit %d:\n%s", code, p.said())
	}
}
