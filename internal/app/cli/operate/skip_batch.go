package operate

import (
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

func (c *Skip) skipBatch(t *selection.Table) (*output.Result, error) {
	if c.All || c.AsPublished || t.Copies || c.ID+c.Key+c.Destination != "" {
		return nil, command.Usagef("--batch cannot be used with an ID, or with a flag that selects events")
	}
	t.Tasks = true
	t.HintFlags = t.Args()
	return command.WithExitCode(selection.WithService(t, selection.CanOperate, func(s selection.Service) (*output.Result, error) {
		r, err := s.SkipBatch(t.Ctx, t.Actor(), ops.SkipBatchRequest{Name: c.Batch, Reason: c.Reason})
		if err != nil {
			return nil, err
		}
		(&changeNotices{reason: c.Reason}).print(t, ops.ChangeResult{Changed: 1, Audited: r.Audited})
		next := "outrider status" + t.Args()
		if r.ThenID != "" {
			next = t.RowCommand("show", r.ThenID)
		}
		return t.Result(r, func(w io.Writer) {
			fmt.Fprintf(w, "batch %q: completed without %d failed and %d canceled members\n", r.Name, r.Failed, r.Canceled)
			if r.ThenType != "" {
				fmt.Fprintf(w, "the task that follows it, of type %s, is enqueued\n", output.Line(r.ThenType, 255))
			}
		}, next), nil
	}))
}
