package recurrence_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/recurrence"
)

var thursday = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func TestOversizedSteps(t *testing.T) {
	t.Parallel()
	for given, want := range map[string]string{
		"0 0/60 * * * ?": "0 0 * * * ?", "0 0 */24 * * *": "0 0 0 * * *", "0 0 12/12 * * *": "0 0 12 * * *", "*/90 * * * *": "0 * * * *",
		"0 5,10-20/30,*/15 * * * *": "0 5,10,*/15 * * * *", "0 0 0 */31 */12 *": "0 0 0 1 1 *", "0 0 0 L,20/15 NOV/3 *": "0 0 0 L,20 NOV *",
		"0 0 0 * * */8": "0 0 0 * * 1", "0 0 * * */8": "0 0 * * 0", "0 0 22-2/5 * * MON-FRI/5": "0 0 22 * * MON",
	} {
		runs := recurrence.Rule{Cron: given}.NextRuns(thursday)
		if got := recurrence.Portable(given); got != want || len(runs) == 0 || !slices.Equal(runs, recurrence.Rule{Cron: want}.NextRuns(thursday)) {
			t.Errorf("%q becomes %q with the runs %v, want %q", given, got, runs, want)
		}
	}
	for _, same := range []string{"0  */59 11/12 * * */7", "@daily", "-", "0 */0 * * * *", "0 0 0 L/40 * *", "0 0/60/2 * * * *", "0 */-60 * * * *"} {
		if got := recurrence.Portable(same); got != same {
			t.Errorf("%q becomes %q", same, got)
		}
	}
}

func TestNextRuns(t *testing.T) {
	t.Parallel()
	for rule, want := range map[recurrence.Rule]string{
		{Cron: "0 3 * * 1,5", Zone: "Asia/Seoul"}: "[Fri 2026-01-02 03:00:00 KST Mon 2026-01-05 03:00:00 KST Fri 2026-01-09 03:00:00 KST]",
		{Every: 12 * time.Hour}:                   "[Thu 2026-01-01 12:00:00 UTC Fri 2026-01-02 00:00:00 UTC Fri 2026-01-02 12:00:00 UTC]",
		{Cron: "-", Zone: "Asia/Seoul"}:           "[]",
	} {
		if _, err := rule.Parse(); err != nil || fmt.Sprint(rule.NextRuns(thursday)) != want {
			t.Errorf("%v runs at %v: %v", rule, rule.NextRuns(thursday), err)
		}
	}
	if _, err := (recurrence.Rule{Cron: "-", Every: time.Hour}).Parse(); err == nil {
		t.Error("- is accepted together with an interval")
	}
}

func TestAmbiguousExpressions(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ given, theirs, ours string }{
		{"0 3 * * ? *", "0 0 3 * * ?", "0 3 * * * *"},
		{"0 12 ? * 2 *", "0 0 12 ? * MON", "0 12 * * 2 *"},
		{"0/15 * * * ? *", "0 0/15 * * * ?", "0/15 * * * * *"},
		{"0 0 9 ? * 2-6", "0 0 9 ? * MON-FRI", "0 0 9 * * 2-6"},
		{"0 15 10 ? * 6L", "0 15 10 ? * FRIL", "0 15 10 * * 6L"},
		{"0 15 10 ? * 6#3", "0 15 10 ? * FRI#3", "0 15 10 * * 6#3"},
		{"0 0/60 * ? * 1,7", "0 0 * ? * SUN,SAT", "0 0 * * * 1,7"},
		{"0 0 9 ? * 2/2", "0 0 9 ? * MON-SAT/2", "0 0 9 * * 2/2"},
		{"0 0 0 * * */2", "0 0 0 * * MON,WED,FRI,SUN", "0 0 0 * * SUN,TUE,THU,SAT"},
		{"0 0 0 * * */7", "0 0 0 * * MON", "0 0 0 * * SUN"},
	} {
		rule := recurrence.Rule{Cron: c.given}
		if a := rule.Ambiguity(); a == nil || a.Fix != fmt.Sprintf("for that meaning, write %q; to keep the current times, write %q", c.theirs, c.ours) {
			t.Errorf("%q: got %+v", c.given, a)
		}
		theirs, ours := recurrence.Rule{Cron: c.theirs}, recurrence.Rule{Cron: c.ours}
		if theirs.Ambiguity() != nil || ours.Ambiguity() != nil || !slices.Equal(ours.NextRuns(thursday), rule.NextRuns(thursday)) {
			t.Errorf("%q: a suggested form has a warning, or changes the times", c.given)
		}
	}
	for _, plain := range []string{"0 3 * * *", "0 9 * * 1-5", "0 9 ? * 1-5", "0 0 * * */2", "@weekly", "-", "0 0 9 * * 1-5", "0 0 3 * * ?", "0 0 3 ? * *",
		"0 0 9 ? * MON-FRI", "0 0 9 ? * FRI#3", "0 0 9 ? * 0", "0 0 9 ? * 0-4", "0 0 9 ? * 1-7", "0 0 0 * * */1", "0 0 0 */2 * *", "0 0/60 * * * ?", "0 0 0 * * */8", "0 3"} {
		if a := (recurrence.Rule{Cron: plain}).Ambiguity(); a != nil {
			t.Errorf("%q has the warning %+v", plain, a)
		}
	}
}

func TestErrorTranslatesAnExpressionWithAYear(t *testing.T) {
	for expression, want := range map[string]string{
		"0 18 ? * MON-FRI *": "0 0 18 ? * MON-FRI", "0 10 L * ? *": "0 0 10 L * ?", "cron(0 12 * * ? *)": "0 0 12 * * ?",
		"0 0 12 ? * 2-6 *": "0 0 12 ? * MON-FRI", "0 0 12 * * ? 2030": "", "0 61 * * ? *": "",
	} {
		_, err := recurrence.Rule{Cron: expression}.Parse()
		if err == nil || strings.HasSuffix(err.Error(), fmt.Sprintf("write %q", want)) != (want != "") {
			t.Errorf("%s: %v", expression, err)
		}
	}
}
