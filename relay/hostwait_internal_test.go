package relay

import (
	"testing"

	"github.com/outrider-dev/outrider/internal/sinkkit/hostload"
	"github.com/outrider-dev/outrider/sink"
)

type pacedHosts struct{ sink.Sink }

func (pacedHosts) HostLoad() hostload.Load { return hostload.Load{Paced: "a.example.com"} }

func TestPacedHostIsNamedOnlyIfItDelaysNewerEvents(t *testing.T) {
	t.Parallel()
	d := &destination{relay: &Relay{cfg: Config{MaxExceptions: 100}}}
	d.Sink, d.Limits.PerSecond = pacedHosts{}, 20
	for _, c := range []struct {
		paced, atLimit, behind bool
		want                   string
	}{
		{true, true, false, "a.example.com max_exceptions 100"},
		{true, false, true, "a.example.com max_per_second 20"},
		{true, false, false, ""},
		{false, false, true, ""},
	} {
		var got string
		if w, ok := d.hostWait(&DestinationHealth{}, c.paced, c.atLimit, c.behind); ok {
			got = w.Host + " " + w.Setting + " " + w.Value
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
