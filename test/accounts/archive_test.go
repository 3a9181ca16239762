package accounts

import (
	"slices"
	"strings"
)

type archivedEvent struct {
	ID          string            `json:"id"`
	AggregateID string            `json:"aggregate_id"`
	Type        string            `json:"type"`
	States      map[string]string `json:"states"`
	Deliveries  map[string]string `json:"deliveries"`
}

// verifyArchives checks the archived events that it has not seen before, because later requests can outdate them.
func (h *history) verifyArchives() {
	l := h.receiver.ledger()
	for _, table := range h.tables() {
		args := []string{"archive", "restore", "--all", "--tasks"}
		if name, ok := strings.CutPrefix(table, "?source="); ok {
			args = append(args[:3], "--source", name)
		}
		if !slices.ContainsFunc(h.Destinations, func(d *destination) bool { return h.tableQuery(d.Name) == table && h.hasRemoved(d) }) {
			continue
		}
		for line := range strings.Lines(h.run(args...)) {
			if _, seen := h.archived[line]; seen {
				continue
			}
			e := decode[archivedEvent](h.t, line)
			h.archived[line] = e
			for destination, state := range e.States {
				check(h.t, h.checkDelivery(l, h.identify(account{
					Destination: destination, EventID: e.ID, AggregateID: e.AggregateID, State: state, Delivery: e.Deliveries[destination],
				})))
			}
		}
	}
}

func (h *history) hasRemoved(d *destination) bool {
	return slices.ContainsFunc(h.events, func(p payload) bool { return h.removed[scriptKey{consumerOf(d.Name), p.Event}] })
}
