package relayprom

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/outrider-dev/outrider/inbox"
)

// NewInbox returns a collector of outrider_inbox_duplicates_total for one consumer.
// Register one for each consumer name that the program passes to Inbox.Once.
func NewInbox(in *inbox.Inbox, consumer string) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "outrider_inbox_duplicates_total", Help: "Events that the consumer received again and did not process.",
		ConstLabels: prometheus.Labels{"consumer": consumer},
	}, func() float64 { return float64(in.Dropped(consumer)) })
}
