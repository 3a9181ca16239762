package cli

import (
	"context"

	"github.com/outrider-dev/outrider/ops"
)

type auditReason struct {
	Reason string `placeholder:"TEXT" help:"Reason for the audit log."`
}

// changeMethod is service.Retry or service.Skip.
type changeMethod func(service, context.Context, ops.Actor, ops.ChangeRequest) (ops.ChangeResult, error)

// changeNotices prints the notices in the results of one retry or skip command, once each.
type changeNotices struct {
	reason                      string
	printedAudit, printedWrites bool
}

func (n *changeNotices) print(a *app, r ops.ChangeResult) {
	if r.Changed+r.CancelRequested > 0 && !r.Audited && n.reason != "" && !n.printedAudit {
		n.printedAudit = true
		a.say("warning: the reason was not recorded; to create the audit log, run: %s", runnable("outrider migrate up --set ops", a.flags))
	}
	if r.Writes != "" && !n.printedWrites {
		n.printedWrites = true
		a.say("note: %s", r.Writes)
	}
}
