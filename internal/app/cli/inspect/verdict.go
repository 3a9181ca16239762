package inspect

import (
	"strings"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// verdictRows words what a destination has received.
func verdictRows(e ops.Event, r ops.Resend) [][]string {
	delivered := r.Delivered
	if delivered == "maybe" && e.Delivery == store.DeliveryNotRecorded {
		delivered = "not recorded"
	}
	switch {
	case r.ReroutedTo != "":
		delivered += " at its normal target; rerouted to " + r.ReroutedTo
	case r.Content == "edited":
		delivered += ", with an edited payload"
	case e.ConfirmedBy != "":
		delivered += ", to the target of relay " + e.ConfirmedBy
	}
	return [][]string{
		{"  delivered?", output.Line(delivered, 400)},
		{"  safe to resend?", strings.ToLower(r.Answer()) + ". " + output.Line(r.Text, 1000)},
	}
}
