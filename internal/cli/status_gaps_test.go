package cli

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/ops"
)

func TestStatusReportsOpenGaps(t *testing.T) {
	t.Parallel()
	var quiet, open strings.Builder
	writeStatus(&quiet, ops.SourceStatus{OldestTransactionSeconds: 300})
	writeStatus(&open, ops.SourceStatus{OpenGaps: 2, OldestTransactionSeconds: 300})
	added, _ := strings.CutPrefix(open.String(), quiet.String())
	if !strings.HasPrefix(added, "2 open gaps in the row IDs") || !strings.Contains(added, "transaction began 5m") {
		t.Errorf("without gaps:\n%swith gaps:\n%s", &quiet, &open)
	}
}
