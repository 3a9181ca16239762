package admin

import (
	"net/http"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

func TestConsoleNamesRelaysThatDoNotConfirmAPause(t *testing.T) {
	t.Parallel()
	c := failedOutbox(t, true, order("1", "{}")).Config()
	c.Doctor.Destinations = []ops.DoctorDestination{{Name: "unstarted", Open: func() (sink.Sink, error) { return memsink.New(memsink.Config{}), nil }}}
	s := must(ops.NewService(c))
	for _, name := range []string{"orders", "unstarted"} {
		must(s.PauseDestination(t.Context(), ops.Actor{Name: "oncall"}, ops.PauseRequest{Destination: name}))
	}
	session := must(c.Store.Join(t.Context(), store.JoinParams{Relay: "<old>", TTL: time.Hour, Grace: time.Minute}))
	defer session.Leave(t.Context()) //nolint:errcheck // the database is temporary
	h := newHandler(Config{Sources: []Source{SourceOf(s)}})
	for _, page := range [][2]string{
		{"/destinations", "&lt;old&gt; has not confirmed the pause"}, {"/destinations", "<h2>unstarted</h2>"},
		{"/relays", "not recorded"}, {"/doctor", "pause-unconfirmed"}, {"/api/v1/destinations/pauses", "unconfirmed"},
	} {
		request{line: "GET " + page[0]}.want(t, h, http.StatusOK, page[1])
	}
}
