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

func (c *retryCmd) retryWaiting(a *app) error {
	if c.All || c.ID != "" || c.Key != "" || c.Previewed != "" {
		return usagef("--waiting cannot be used with an ID, --key, --all or --previewed")
	}
	return exitFor(withService(a, &c.selection, canOperate, func(svc service) error {
		r, err := svc.RetryWaiting(a.ctx, a.actor(), ops.RetryWaitingRequest{Destination: c.Destination, Class: c.Class, Reason: c.Reason})
		(&changeNotices{reason: c.Reason}).print(a, ops.ChangeResult{Changed: r.Changed, Audited: r.Audited})
		if err != nil && r.Changed > 0 {
			return outrider.WithHint(fmt.Errorf("stopped after changing %s: %w", c.count(r.Changed), err), "run the command again to continue")
		} else if err != nil {
			return err
		}
		return a.print(r, func(w io.Writer) {
			if r.Changed > 0 {
				fmt.Fprintf(w, "%s: due now; %s\n", c.count(r.Changed), sender(a.ctx, svc, "them"))
			} else {
				fmt.Fprintf(w, "no matching %s waits for a later attempt\n", c.noun())
			}
			if len(r.OtherClasses) > 0 {
				fmt.Fprintf(w, "other waiting %ss have the error classes: %s\n", c.noun(), line(strings.Join(r.OtherClasses, ", "), 300))
			}
		}, "outrider status"+c.flags())
	}))
}

// hasWaiting reports whether one of the first waiting events has a class. It serves a hint, so it ignores errors.
func hasWaiting(ctx context.Context, svc service, destination, class string) bool {
	page, _ := svc.Rows(ctx, ops.RowsRequest{Destination: destination, State: "waiting", Limit: store.MaxRows})
	return slices.ContainsFunc(page.Events, func(e ops.Event) bool { return e.DueInSeconds > 0 && (class == "" || e.Class == class) })
}
