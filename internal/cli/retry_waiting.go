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

type waitingService interface {
	changeService
	RetryWaiting(context.Context, ops.Actor, ops.RetryWaitingRequest) (ops.RetryWaitingResult, error)
}

func (c *retryCmd) retryWaiting(a *app) error {
	if c.All || c.ID != "" || c.Key != "" || c.Previewed != "" {
		return usagef("--waiting cannot be used with an ID, --key, --all or --previewed")
	}
	return exitFor(withService(a, &c.selection, canOperate, func(service waitingService) error {
		inspector, ok := inspectorOf(service)
		if !ok {
			return canOperate.unsupported
		}
		o := &serviceOperator{Inspector: inspector, service: service, app: a, reason: c.Reason}
		r, err := service.RetryWaiting(a.ctx, a.actor(), ops.RetryWaitingRequest{Destination: c.Destination, Class: c.Class, Reason: c.Reason})
		if _, err := o.changed(ops.ChangeResult{Changed: r.Changed, Audited: r.Audited}, err); err != nil && r.Changed > 0 {
			return outrider.WithHint(fmt.Errorf("stopped after changing %s: %w", c.count(r.Changed), err), "run the command again to continue")
		} else if err != nil {
			return err
		}
		return a.print(r, func(w io.Writer) {
			if r.Changed > 0 {
				fmt.Fprintf(w, "%s: due now; %s\n", c.count(r.Changed), sender(a.ctx, o, "them"))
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
func hasWaiting(ctx context.Context, i store.Inspector, destination, class string) bool {
	page, _ := i.List(ctx, store.ListParams{Destination: destination, State: store.Waiting, Limit: store.MaxRows})
	return slices.ContainsFunc(page.Entries, func(e store.Entry) bool { return e.DueIn > 0 && (class == "" || e.Class == class) })
}
