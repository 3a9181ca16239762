package admin

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/ops"
)

func TestTabsOfAnOperationCountItsOwnRows(t *testing.T) {
	t.Parallel()
	o, by := newTaskOperator(t), ops.Actor{Name: "oncall"}
	preview := must(o.tasks.Preview(t.Context(), by, ops.PreviewRequest{Verb: ops.VerbDiscard, Where: "state:scheduled"}))
	op := must(o.tasks.StartOperation(t.Context(), by, ops.StartRequest{Token: preview.Token, Reason: "test"}))
	must(must(ops.NewRunner(o.tasks, ops.RunnerConfig{})).RunOperation(t.Context(), op.ID))
	if page := o.see("/operations/"+op.ID+"?tasks=1", ">Succeeded <b>2</b></a>"); !strings.Contains(page, ">Failed</a>") {
		t.Errorf("a tab counts a task that the operation has not selected:\n%s", page)
	}
	o.see("/operations?tasks=1", ">Running</a>")
}
