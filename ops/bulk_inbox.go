package ops

import (
	"context"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// inboxCheck finds the events of a replay that an inbox would drop.
//
// A consumer acknowledges an event that its inbox drops, so the replay cannot tell that from a success.
// Outrider does not know which consumer name a destination uses, or whether its inbox is in this
// database. The check therefore reports every consumer that has selected events, and what remains unknown.
type inboxCheck struct {
	inbox     opsdb.Inbox
	listed    bool     // consumers has been read
	consumers []string // at most maxTallies
	unread    bool     // the inbox was not read completely
	handled   tallies  // by consumer
}

// add counts some items. The inbox is optional, so an error only makes the result unknown.
func (c *inboxCheck) add(ctx context.Context, items []opsdb.Item) {
	if len(items) == 0 {
		return
	}
	if !c.listed {
		names, err := c.inbox.Consumers(ctx, maxTallies+1)
		c.listed, c.unread = true, err != nil || len(names) > maxTallies
		c.consumers = names[:min(len(names), maxTallies)]
	}
	counts, err := c.inbox.CountHandled(ctx, c.consumers, convertAll(items, func(i opsdb.Item) string { return i.EventID }))
	if err != nil {
		c.consumers, c.unread = nil, true
	}
	for consumer, n := range counts {
		c.handled.addCount(consumer, n)
	}
}

// describe sets InInbox and Inbox. If no receiver is known to have any of the events, Inbox is empty.
func (c *inboxCheck) describe(s *Selection, tasks bool) {
	s.InInbox, s.Inbox = c.handled.sorted(), ""
	noun, actor := "tasks", "handler"
	remedy := "To have them handled again, delete their rows from inbox_events before the replay."
	if !tasks {
		noun, actor = "events", "consumer"
		remedy += " To rebuild a view, add a listener with a new name and a new consumer name instead; see docs/reference/listeners.md."
	}
	const unknown = "A %s with an inbox drops the %s that it has already handled, and the replay counts them as succeeded. %s %s"
	switch {
	case len(s.InInbox) > 0:
		first := s.InInbox[0]
		others := ""
		if len(s.InInbox) > 1 {
			others = ", and other consumers have some too"
		}
		s.Inbox = fmt.Sprintf("Before the replay, the inbox has %d of these %s for the consumer %q%s. A receiver that uses such a consumer name drops them, and the replay counts them as succeeded. %s",
			first.Events, noun, first.Name, others, remedy)
	case !slices.ContainsFunc(s.ByVerdict, func(t Tally) bool { return t.Name != "safe" }):
	case c.unread:
		s.Inbox = fmt.Sprintf(unknown, actor, noun, "Outrider could not check this: inbox_events may be in another database or schema, or this role may lack SELECT on it.", remedy)
	default:
		s.Inbox = fmt.Sprintf(unknown, actor, noun, "The inbox beside this table has none of them, but Outrider cannot check one in another database or schema.", remedy)
	}
}

// recheckInbox returns the selection of a replay with the current state of the inbox, from which
// the operator may have deleted rows since the preview.
func (o *Operations) recheckInbox(ctx context.Context, op *storedOperation) (Selection, error) {
	selection, check := op.Selection, inboxCheck{inbox: o.db.Inbox}
	if op.verb() != VerbReplay {
		return selection, nil
	}
	for _, destination := range op.destinations() {
		for items, err := range o.itemPages(ctx, opsdb.ItemFilter{Operation: op.ID, Destination: destination}) {
			if err != nil {
				return selection, err
			}
			check.add(ctx, items)
		}
	}
	check.describe(&selection, o.cfg.Tasks)
	return selection, nil
}
