package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

func (c *retryCmd) retryWaiting(t *selectedTable) (*result, error) {
	if c.All || c.ID != "" || c.Key != "" || c.Previewed != "" {
		return nil, usagef("--waiting cannot be used with an ID, --key, --all or --previewed")
	}
	return withExitCode(withService(t, canOperate, func(svc service) (*result, error) {
		r, err := svc.RetryWaiting(t.ctx, t.actor(), ops.RetryWaitingRequest{Destination: c.Destination, Class: c.Class, Reason: c.Reason})
		(&changeNotices{reason: c.Reason}).print(t, ops.ChangeResult{Changed: r.Changed, Audited: r.Audited})
		if err != nil && r.Changed > 0 {
			return nil, outrider.WithHint(fmt.Errorf("stopped after changing %s: %w", t.count(r.Changed), err), "run the command again to continue")
		} else if err != nil {
			return nil, err
		}
		return t.result(r, func(w io.Writer) {
			if r.Changed > 0 {
				fmt.Fprintf(w, "%s: due now; %s\n", t.count(r.Changed), sender(t.ctx, svc, "them"))
			} else {
				fmt.Fprintf(w, "no matching %s waits for a later attempt\n", t.noun())
			}
			if len(r.OtherClasses) > 0 {
				fmt.Fprintf(w, "other waiting %ss have the error classes: %s\n", t.noun(), line(strings.Join(r.OtherClasses, ", "), 300))
			}
		}, "outrider status"+t.args()), nil
	}))
}

// hasWaiting reports whether one of the first waiting events has a class. It serves a hint, so it ignores errors.
func hasWaiting(ctx context.Context, svc service, destination, class string) bool {
	page, _ := svc.Rows(ctx, ops.RowsRequest{Destination: destination, State: "waiting", Limit: store.MaxRows})
	return slices.ContainsFunc(page.Events, func(e ops.Event) bool { return e.DueInSeconds > 0 && (class == "" || e.Class == class) })
}
