package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
)

func TestReplayWithinTheDuplicateWindowIsStored(t *testing.T) {
	t.Parallel()
	url, stream := jetStream(t)
	path := filepath.Join(t.TempDir(), "shop.db")
	file := writeConfig(t, fmt.Sprintf(`
listen: "off"
sources: [{name: shop, sqlite: {path: %q}}]
destinations:
  - {name: orders, nats: {urls: [%q]}, to: shop.order, from: earliest}
`, path, url))
	mustRun(t, "migrate", "up", "--set", "stream,ops", "-c", file)
	enqueue(t, "sqlite:"+path, 3)
	p := start(t, "run", "-c", file)

	holds := func(n uint64) func() bool {
		return func() bool {
			info, err := stream.Info(t.Context())
			return err == nil && info.State.Msgs == n
		}
	}
	testkit.Until(t, "the stream has the events", holds(3))
	var preview ops.Preview
	testkit.Until(t, "a preview of all events", func() bool {
		runInto(t, &preview, "replay", "--all", "--dry-run", "--db", "sqlite:"+path)
		return preview.Events == 3
	})
	mustRun(t, "replay", "--token", preview.Token, "--reason", "again", "-c", file)
	p.signal(t, os.Interrupt)
	p.end(t)
	if !holds(6)() {
		t.Error("the stream has not stored each replayed event once")
	}
}
