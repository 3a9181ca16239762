package cli

import "github.com/outrider-dev/outrider/ops"

// changeNotices prints the notices in the results of one retry or skip command, once each.
type changeNotices struct {
	reason                      string
	printedAudit, printedWrites bool
}

func (n *changeNotices) print(t *selectedTable, r ops.ChangeResult) {
	if r.Changed+r.CancelRequested > 0 && !r.Audited && n.reason != "" && !n.printedAudit {
		n.printedAudit = true
		t.say("warning: the reason was not recorded; to create the audit log, run: %s", runnable("outrider migrate up --set ops", t.hintFlags))
	}
	if r.Writes != "" && !n.printedWrites {
		n.printedWrites = true
		t.say("note: %s", r.Writes)
	}
}
