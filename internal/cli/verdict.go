package cli

import (
	"strings"

	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// verdictRows words what a destination has received.
func verdictRows(e ops.Event, r ops.Resend) [][]string {
	delivered := r.Delivered
	if delivered == "maybe" && e.Delivery == store.DeliveryNotRecorded {
		delivered = "not recorded"
	}
	return [][]string{
		{"  delivered?", delivered},
		{"  safe to resend?", strings.ReplaceAll(r.Verdict, "_", " ") + ". " + r.Text},
	}
}
