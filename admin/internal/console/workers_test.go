package console

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/ops"
)

func TestPrefetchIsShownOnlyWhereItApplies(t *testing.T) {
	for limits, want := range map[ops.TaskLimits]bool{
		{}:                                 false,
		{Prefetch: 8}:                      true,
		{Prefetch: 8, GroupConcurrency: 1}: false,
		{Prefetch: 8, Rate: 1}:             false,
		{Prefetch: 8, WorkerRate: 1}:       false,
		{Prefetch: 8, InstanceRate: 1}:     false,
	} {
		if text := limitsText(limits); strings.Contains(text, "prefetch") != want {
			t.Errorf("%+v: %s", limits, text)
		}
	}
}
