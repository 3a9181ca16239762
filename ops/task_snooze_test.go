package ops_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
)

func TestSnoozeRecords(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b, now := stagedTasks(f), time.Now()
		line := fmt.Sprintf(`{"snooze":{"since":%q,"last_at":%q,"count":7,"message":"no job for ann@example.com"},"failures":0}`,
			now.Add(-time.Hour).Format(time.RFC3339), now.Add(-time.Minute).Format(time.RFC3339))
		add := func(age time.Duration, attempts int, storedError, errors string) {
			created := b.taskTime(now.Add(-age))
			if f.dialect == outrider.MySQL {
				created = fmt.Sprintf("now(6) - interval %.0f second", age.Seconds())
			}
			b.exec(fmt.Sprintf(`insert into outbox_tasks (task_type, created_at, attempts, error, errors, claimed_at, available_at) values ('poll', %s, %d, %s, %s, %s, %s)`,
				created, attempts, storedError, errors, b.taskTime(now.Add(-time.Minute)), b.taskTime(now.Add(time.Hour))))
		}
		add(2*time.Hour, 0, "null", "'"+line+"'")
		add(30*time.Minute, 0, "null", "null")             // an older worker has snoozed it
		add(2*time.Hour, 1, "'other: boom'", "'"+line+"'") // an older worker has recorded a failure since
		add(0, 0, "null", "'"+line+"'")                    // it was replaced

		ctx := f.Context()
		reason := func(row string) string { return fmt.Sprint(b.explanation(ctx, row).Reasons) }
		f.wantText("task 1", reason("1"), "snoozed it 7 times, first 1h", "no job for ann@example.com")
		equal(f, "its errors", fmt.Sprint(b.task("1").Errors, b.task("1").UnreadableErrors), "[] 0")
		f.wantText("task 2", reason("2"), "snoozed it 1m")
		equal(f, "tasks 3 and 4 snooze", strings.Contains(reason("3")+reason("4"), "snooze"), false)
		found := b.reasons(ctx, "task-snoozing-long")[0]
		f.wantText("the finding", string(found.Severity)+": "+found.Message, "info: task 1 of type poll (and 1 more) has been snoozing for 59m")

		masked := b.explanation(ops.WithMask(ctx, ops.Mask{All: true}), "1")
		equal(f, "the message is visible", strings.Contains(fmt.Sprint(masked.Reasons, masked.Event.Task.Snooze), "ann@"), false)
	})
}
