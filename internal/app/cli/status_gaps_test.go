package cli

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli/inspect"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
)

func TestStatusReportsOpenGaps(t *testing.T) {
	t.Parallel()
	var quiet, open strings.Builder
	inspect.WriteStatus(&quiet, ops.SourceStatus{OldestTransactionSeconds: 300})
	inspect.WriteStatus(&open, ops.SourceStatus{OpenGaps: 2, OldestTransactionSeconds: 300})
	added, _ := strings.CutPrefix(open.String(), quiet.String())
	if !strings.HasPrefix(added, "2 open gaps in the row IDs") || !strings.Contains(added, "transaction began 5m") {
		t.Errorf("without gaps:\n%swith gaps:\n%s", &quiet, &open)
	}
}

func TestCommandsNameTheGapLimit(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "mysql-stream")
	file := r.ownerConfig(t, "")
	defer startRetentionRelay(t, file).stop(t)
	testkit.Until(t, "the lanes are held", func() bool { return strings.Contains(mustRun(t, "status", "-c", file), "64 of 64") })
	r.exec(t, "insert into outbox_events (aggregate_type, aggregate_id, event_type, available_at) values ('a', 'k', 'OrderPlaced', 4000000000000000)")
	testkit.Until(t, "the event has a position", func() bool { return r.count(t, "outbox_stream where high = 1") == 1 })
	r.exec(t, "update outbox_stream set warning = 'new events are not delivered, because of gaps: end the transactions'")
	wantFindings(t, "gap-limit gaps-open", "-c", file)
	wantOutput(t, mustRun(t, "explain", "1", "-c", file), "limit of open gaps", "outrider doctor")
}
