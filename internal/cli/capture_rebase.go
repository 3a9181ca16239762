package cli

import (
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// captureLoss returns why capture needs a resync, or "". With record, it also stores the loss, because
// a rebase erases the only evidence that a checkpoint of an earlier release belongs to another cluster.
func captureLoss(a *app, s *selection, record bool) (problem string) {
	err := withLocalService(a, s, canInspect, func(local *ops.Service) error {
		db := capture.DB{DB: local.Config().DB, Dialect: local.Config().Dialect}
		if _, monitored := local.Config().Store.(store.Scanner); !monitored { // as in status
			return nil
		}
		status, err := db.Verify(a.ctx, capture.Scope{SkipEvents: true})
		if err != nil || status == nil || status.Health != capture.Lost {
			return err
		}
		if problem = status.Problem; !record {
			return nil
		}
		return db.RecordLoss(a.ctx, status)
	})
	if err != nil { // delivery can resume regardless
		a.say("warning: %s; if this outbox captures a table, run: %s", printable("cannot verify capture: "+err.Error()), s.resyncCommand())
	}
	return problem
}

// resyncCommand names a configuration file, because a resync needs the table mapping.
func (s *selection) resyncCommand() string {
	if s.File == "" {
		return "outrider capture resync -c FILE"
	}
	return "outrider capture resync" + s.flags()
}
