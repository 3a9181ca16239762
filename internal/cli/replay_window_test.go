package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
)

func TestReplayWithinTheDuplicateWindowSaysSo(t *testing.T) {
	t.Parallel()
	url, stream := jetStream(t)
	path := filepath.Join(t.TempDir(), "shop.db")
	file := writeConfig(t, fmt.Sprintf(`
listen: "off"
sources: [{name: shop, sqlite: {path: %q}}]
destinations:
  - {name: orders, nats: {urls: [%q]}, to: shop.order, from: earliest}
  - {name: log, log: {}, from: earliest}
`, path, url))
	mustRun(t, "migrate", "up", "--set", "stream,ops", "-c", file)
	enqueue(t, "sqlite:"+path, 3)
	p := start(t, "run", "-c", file)

	var preview ops.Preview
	testkit.Until(t, "a preview that knows the relay's settings", func() bool {
		runInto(t, &preview, "replay", "--all", "--dry-run", "--db", "sqlite:"+path)
		return preview.Events == 6 && strings.Contains(fmt.Sprint(preview.Warnings), "JetStream")
	})
	wantOutput(t, mustRun(t, "replay", "--token", preview.Token, "--reason", "again", "-c", file), "3 of 6: JetStream drops it as a duplicate")
	p.wait(t, "JetStream dropped resent events.*"+preview.Token)
	p.signal(t, os.Interrupt)
	p.end(t)
	if info, err := stream.Info(t.Context()); err != nil || info.State.Msgs != 3 {
		t.Errorf("the stream is %+v (%v), want 3 messages", info, err)
	}
}
