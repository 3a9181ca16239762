package operate

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

func (c *Retry) retryWaiting(t *selection.Table) (*output.Result, error) {
	if c.All || c.ID != "" || c.Key != "" || c.Previewed != "" {
		return nil, command.Usagef("--waiting cannot be used with an ID, --key, --all or --previewed")
	}
	return command.WithExitCode(selection.WithService(t, selection.CanOperate, func(svc selection.Service) (*output.Result, error) {
		r, err := svc.RetryWaiting(t.Ctx, t.Actor(), ops.RetryWaitingRequest{Destination: c.Destination, Class: c.Class, Reason: c.Reason})
		(&changeNotices{reason: c.Reason}).print(t, ops.ChangeResult{Changed: r.Changed, Audited: r.Audited})
		if err != nil && r.Changed > 0 {
			return nil, outrider.WithHint(fmt.Errorf("stopped after changing %s: %w", t.Count(r.Changed), err), "run the command again to continue")
		} else if err != nil {
			return nil, err
		}
		return t.Result(r, func(w io.Writer) {
			if r.Changed > 0 {
				fmt.Fprintf(w, "%s: due now; %s\n", t.Count(r.Changed), sender(t.Ctx, svc, "them"))
			} else {
				fmt.Fprintf(w, "no matching %s waits for a later attempt\n", t.Noun())
			}
			if len(r.OtherClasses) > 0 {
				fmt.Fprintf(w, "other waiting %ss have the error classes: %s\n", t.Noun(), output.Line(strings.Join(r.OtherClasses, ", "), 300))
			}
		}, "outrider status"+t.Args()), nil
	}))
}

// hasWaiting reports whether one of the first waiting events has a class. It serves a hint, so it ignores errors.
func hasWaiting(ctx context.Context, svc selection.Service, destination, class string) bool {
	page, _ := svc.Rows(ctx, ops.RowsRequest{Destination: destination, State: "waiting", Limit: store.MaxRows})
	return slices.ContainsFunc(page.Events, func(e ops.Event) bool { return e.DueInSeconds > 0 && (class == "" || e.Class == class) })
}
