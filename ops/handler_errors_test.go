package ops_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

const serverError = "refused: the endpoint returned 500 Internal Server Error: "

func TestDiagnosisHasEachErrorOfAHandler(t *testing.T) {
	for status, code := range map[string]string{"PENDING": "delivery-failing", "FAILED": "failed-events"} {
		t.Run(status, func(t *testing.T) {
			eachDatabase(t, func(f *fixture) {
				b := stagedTasks(f)
				for i := range 60 {
					b.addTask("mail", status, 1, serverError+fmt.Sprintf("APIError: busy (req_7%c%c)", 'G'+i/10, 'G'+i%10), time.Hour)
				}
				for _, message := range []string{
					serverError + "RuntimeError: invalid_api_key", serverError + cause.HandlerThrew + ": java.io.IOException: no disk",
					"deferred: the endpoint returned 401 Unauthorized: the signature does not match", "other: no such template",
				} {
					b.addTask("mail", status, 1, message, time.Hour)
				}
				found := b.reasons(f.Context(), code)[0]
				brief, _ := found.Brief()
				for _, text := range []string{"busy", "invalid_api_key", "no disk", "the signature does not match", "no such template"} {
					equal(f, "status has "+text, strings.Count(brief+found.Errors, text), 1)
					equal(f, "doctor has "+text, strings.Count(found.Message+found.Errors, text), 1)
				}

				for n := range 12 {
					b.addTask("mail", status, 1, serverError+strings.Repeat("x", n+1), time.Hour)
				}
				lines := strings.Split(b.reasons(f.Context(), code)[0].Errors, "\n")
				equal(f, "the lines after the limit", strings.Join(lines[5:], "|"), "further errors are omitted")

				b.service = b.newService(ops.ServiceConfig{Store: b.events, Doctor: ops.DoctorConfig{MaskErrors: true}})
				said := fmt.Sprint(b.reasons(f.Context(), code)[0])
				equal(f, "a response despite masking rules", regexp.MustCompile("busy|api_key|no disk|signature|xx").FindString(said), "")
			})
		})
	}
}

func TestHoldHasTheErrorOfADueTaskBehindABacklog(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		const message = "rate limit of the account reached"
		b := stagedTasks(f)
		f.exec(`insert into outbox_tasks (task_type) values ('mail')` + strings.Repeat(`, ('mail')`, store.MaxRows))
		b.addTask("sms", "PENDING", 0, "deferred: not ready", time.Hour)
		b.addTask("mail", "PENDING", 0, "deferred: "+message, -time.Second)
		b.service = b.newService(ops.ServiceConfig{Store: reportingStore{b.events, store.DestinationStatus{HeldTypes: map[string]time.Duration{"mail": time.Hour}}}})
		held := b.reasons(f.Context(), "type-held")[0]
		equal(f, "the error", held.Errors, message)
		said := fmt.Sprint(held, b.reasons(f.Context(), "delivery-failing"), b.explanation(f.Context(), fmt.Sprint(store.MaxRows+3)).Reasons)
		equal(f, "an unfounded claim", regexp.MustCompile("endpoint|throttled|[Rr]aise|overloaded").FindString(said), "")
	})
}
