package cli

import (
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// captureLoss returns why capture needs a resync, or "". With record, it also stores the loss, because
// a rebase erases the only evidence that a checkpoint of an earlier release belongs to another cluster.
func captureLoss(t *selectedTable, record bool) string {
	problem, err := withLocalService(t, canInspect, func(local *ops.Service) (string, error) {
		db := capture.DB{DB: local.Config().DB, Dialect: local.Config().Dialect}
		if _, monitored := local.Config().Store.(store.Scanner); !monitored { // as in status
			return "", nil
		}
		status, err := db.Verify(t.ctx, capture.Scope{SkipEvents: true})
		if err != nil || status == nil || status.Health != capture.Lost {
			return "", err
		}
		if !record {
			return status.Problem, nil
		}
		return status.Problem, db.RecordLoss(t.ctx, status)
	})
	if err != nil { // delivery can resume regardless
		t.say("warning: %s; if this outbox captures a table, run: %s", printable("cannot verify capture: "+err.Error()), t.resyncCommand())
	}
	return problem
}
