package admin

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

func TestConsoleOperatesSchedules(t *testing.T) {
	t.Parallel()
	outbox := newLiveOutbox(t, outrider.SQLite, filepath.Join(t.TempDir(), "shop.db"))
	queue := must(outbox.tasks.Config().Store.(*rowstore.Store).Tasks(t.Context(), "tasks", time.Minute))
	must(queue.RunSchedules(t.Context(), store.ScheduleParams{Declared: []store.Schedule{{Name: "<a b>", Type: "mail", Cron: "0 0 29 2 *"}}}))
	o := operator{t, outbox, newHandler(Config{Sources: outbox.sources(), Access: roleTokens()})}

	o.see("/?tasks=1", "/confirm/pause-schedule?subject=%3Ca")
	o.see("/confirm/start-schedule?tasks=1&subject=%3Ca+b%3E", "outrider retry --schedule=&#39;&lt;a b&gt;&#39;")
	o.submit("operator", "/actions/pause-schedule?tasks=1", "subject=<a b>&reason=<why>", ": &lt;why&gt;")
	o.see("/?tasks=1", "/confirm/resume-schedule?")
	o.submit("operator", "/actions/start-schedule?tasks=1", "subject=<a b>", "The task is enqueued.")
	o.submit("operator", "/actions/resume-schedule?tasks=1", "subject=<a b>", "Skipped unless the last task has finished")
	o.see("/audit?tasks=1", "schedule.start")
	if page := (request{line: "GET /?tasks=1", token: "viewer"}).to(o.console).Body.String(); strings.Contains(page, "-schedule?") || !strings.Contains(page, "&lt;a b&gt;") {
		t.Errorf("a viewer sees:\n%s", page)
	}
}
