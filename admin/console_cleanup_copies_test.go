package admin

import (
	"net/http"
	"testing"

	"github.com/outrider-dev/outrider/ops"
)

func TestCleanupPauseCoversTheCopies(t *testing.T) {
	named := func(name string) *ops.Service {
		c := failedOutbox(t, true, order("1", "{}")).Config()
		c.Source = name
		return must(ops.NewService(c))
	}
	shop, copies := named("shop"), named("shop.copies")
	h := newHandler(Config{Sources: []Source{SourceOf(shop), SourceOf(copies)}})
	submit := func(action, form, text string, paused bool) {
		t.Helper()
		w := request{line: "POST /actions/" + action + "?source=shop", body: form}.want(t, h, http.StatusSeeOther, "")
		request{line: "GET " + w.Header().Get("Location")}.want(t, h, http.StatusOK, text)
		if job := must(copies.RetentionStatus(t.Context(), ops.RetentionRequest{})).Job; job.Paused != paused {
			t.Errorf("after %s with %s, the cleanup of the copies is paused: %v", action, form, job.Paused)
		}
	}
	submit("pause-cleanup", "subject=outbox_events", "Cleanup is paused for outbox_events.", false)
	submit("pause-cleanup", "reason=hold", "Cleanup is paused for outbox_events, shop.copies.", true)
	submit("resume-cleanup", "", "Lifted the pause of shop.copies by admin", false)
}
