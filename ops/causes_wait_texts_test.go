package ops

import (
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/store"
)

func TestEveryWaitReasonHasATextAndIsInTheRunbook(t *testing.T) {
	declared := regexp.MustCompile(`WaitReason = "(.+)"`).FindAllStringSubmatch(doctest.Read(t, "store/task_waits.go").Text, -1)
	reasons := []store.WaitReason{waitGroupConcurrency, waitPoll}
	for _, match := range declared {
		reasons = append(reasons, store.WaitReason(match[1]))
	}
	if texts := len(limitTexts) + len(obstacleTexts); texts != len(reasons) {
		t.Errorf("there are %d texts for %d reasons", texts, len(reasons))
	}
	page := doctest.Read(t, "docs/runbook/task-not-started.md")
	for _, reason := range reasons {
		wait := taskWait{ReportedWait: store.ReportedWait{Reason: reason}}
		obstacle, isObstacle := obstacleTexts[reason]
		if !isObstacle && (!wait.isLimit() || wait.value() == "") {
			t.Errorf("the reason %s has no text, or no value", reason)
		}
		if row := "\n| `" + string(reason) + "` | " + obstacle.cause; !strings.Contains(strings.ToLower(page.Text), row) {
			t.Errorf("%s lacks the row %q", page.Path, row)
		}
	}
}
