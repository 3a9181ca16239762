package ops_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

func (b *bulkFixture) failureGroups() []ops.FailureGroup {
	b.Helper()
	report, err := b.service.Failures(b.Context(), ops.FailuresRequest{})
	b.check(err)
	return report.Groups
}

func (b *bulkFixture) addFailedTasks(messages ...string) {
	for _, message := range messages {
		b.addTask("mail", "FAILED", 1, "refused: "+message, 0)
	}
}

func TestRedriveOfAGroupSelectsItsMembers(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		const denied, missing = `status code 401: {"requestId":"req_%s"}`, `status code 404: {"requestId":"req_%s"}`
		b.addFailedTasks(fmt.Sprintf(denied, "45_S_gtnQAJ1"), fmt.Sprintf(missing, "a"), fmt.Sprintf(denied, "xyz"),
			fmt.Sprintf(denied, "7Kp"), fmt.Sprintf(missing, "Bb2"), `status code 12.5: {"requestId":"req_1"}`)
		var sizes []string
		for _, g := range b.failureGroups() {
			p := b.preview(ops.PreviewRequest{Verb: ops.VerbRedrive, Where: g.Where})
			sizes = append(sizes, fmt.Sprint(g.Count.N, "/", p.Events))
		}
		equal(f, "counted and selected", strings.Join(sizes, " "), "3/3 2/2 1/1")
		f.wantText("the headline", b.reasons(f.Context(), "failed-events")[0].Message, "6 mail tasks have failed, 3 of them with one error: refused: status code 401")
	})
}

func TestNoteOfAnEarlierReleaseAppliesUntilItIsRemoved(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		b.addFailedTasks("status code 401 after 3s", "status code 401 after 4s", "status code 404 after 5s")
		f.check(b.service.Record(f.Context(), bulkRequester, ops.AuditRecord{Action: "note", Outcome: "done", Reason: "old",
			Detail: "refused: " + errtext.Reference("status code # after #s")}))
		groups := b.failureGroups()
		for _, c := range []struct{ text, want string }{{"new", "new old"}, {"", " old"}} {
			_, err := b.service.SetFailureNote(f.Context(), bulkRequester, ops.NoteRequest{Group: groups[0].Label, Text: c.text})
			f.check(err)
			notes, err := b.service.GroupNotes(f.Context())
			f.check(err)
			equal(f, "the notes", notes.Of(groups[0]).Text+" "+notes.Of(groups[1]).Text, c.want)
		}
	})
}

func TestHeadlineCountsTheFailuresOfAllDestinations(t *testing.T) {
	b := newSQLiteBulk(t, relay.Destination{Name: "audit", Order: relay.Skip})
	b.reject(anyPayload)
	b.add(3, 3)
	b.await(store.Failed, 6)
	b.exec(`update outbox_exceptions set message = 'another error' where id = 1 and destination = 'main'`)
	o, err := b.service.Overview(b.Context())
	b.check(err)
	equal(b.fixture, "the headline", o.FailureHeadline(), "6 events for audit and main have failed, 5 of them with one error: refused: schema mismatch")
}

func TestSupersededTasksGetNoAdviceToRedrive(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		f.exec(`insert into outbox_tasks (task_type, failed_key, status, error) values ('a', 'acme', 'FAILED', 'refused: no')`)
		f.wantText("the fix without a successor", b.reasons(f.Context(), "failed-events")[0].Fix, "outrider redrive")
		f.exec(`insert into outbox_tasks (task_type, unique_key) values ('a', 'acme')`)
		finding := b.reasons(f.Context(), "failed-events")[0]
		equal(f, "the fix", finding.Fix, "newer tasks have taken their unique keys, so discard them: outrider discard --where state:failed --dry-run")
		f.wantText("the advice", b.failureGroups()[0].Advice.Text, "a redrive leaves them out")
		b.perform(ops.PreviewRequest{Verb: ops.VerbDiscard, Where: "state:failed"}, 1)
		equal(f, "findings after the discard", len(b.reasons(f.Context(), "failed-events")), 0)
	})
}
