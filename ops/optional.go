package ops

import (
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// optionalInterfaces are the optional interfaces of a store that a Service uses.
// A field is nil if the store does not implement its interface. Those that return text
// from a destination are a maskedStore, so a type assertion on them finds no other interface.
type optionalInterfaces struct {
	actionChecker    store.ActionChecker
	applier          store.Applier
	blockerFinder    store.BlockerFinder
	diagnoser        store.Diagnoser
	discardDescriber store.DiscardDescriber
	failureCounter   store.FailureCounter
	historian        store.Historian
	inspector        store.Inspector
	interference     store.InterferenceChecker
	keyBlocker       store.KeyBlocker
	keyOrderReader   store.KeyOrderReader // its entries are not masked, and must only be counted
	leaseInspector   store.LeaseInspector
	operator         store.Operator
	partitionLister  store.PartitionLister
	quickInspector   store.QuickInspector
	recorder         store.DeliveryRecorder
	reinserter       store.Reinserter
	retirer          store.Retirer
	rowFinder        store.RowFinder
	scanner          store.Scanner
	scheduleOperator store.ScheduleOperator
	timePartitioner  store.TimePartitioner
	troubleLister    store.TroubleLister
}

func optionalInterfacesOf(c ServiceConfig) (o optionalInterfaces) {
	s := c.Store
	o.actionChecker, _ = s.(store.ActionChecker)
	o.applier, _ = s.(store.Applier)
	o.blockerFinder, _ = s.(store.BlockerFinder)
	o.diagnoser, _ = s.(store.Diagnoser)
	o.discardDescriber, _ = s.(store.DiscardDescriber)
	o.failureCounter, _ = s.(store.FailureCounter)
	o.historian, _ = s.(store.Historian)
	o.inspector, _ = s.(store.Inspector)
	o.interference, _ = s.(store.InterferenceChecker)
	o.keyBlocker, _ = s.(store.KeyBlocker)
	o.keyOrderReader, _ = s.(store.KeyOrderReader)
	o.leaseInspector, _ = s.(store.LeaseInspector)
	o.operator, _ = s.(store.Operator)
	o.partitionLister, _ = s.(store.PartitionLister)
	o.quickInspector, _ = s.(store.QuickInspector)
	o.recorder, _ = s.(store.DeliveryRecorder)
	o.reinserter, _ = s.(store.Reinserter)
	o.retirer, _ = s.(store.Retirer)
	o.rowFinder, _ = s.(store.RowFinder)
	o.scanner, _ = s.(store.Scanner)
	o.scheduleOperator, _ = s.(store.ScheduleOperator)
	o.timePartitioner, _ = s.(store.TimePartitioner)
	o.troubleLister, _ = s.(store.TroubleLister)
	db, _ := opsdb.New(c.DB, c.Dialect) // NewService reports the error
	return (&maskedStore{o, db, c.Table}).interfaces()
}

// discardWrites describes what a discard changes in the application's table, if there is one.
func (o optionalInterfaces) discardWrites() string {
	if o.discardDescriber == nil {
		return ""
	}
	return o.discardDescriber.DiscardWrites()
}

// checkDiscard returns ErrRefused if the store refuses every discard.
func (o optionalInterfaces) checkDiscard(asPublished bool) error {
	if o.discardDescriber == nil {
		return nil
	}
	if err := o.discardDescriber.CheckDiscard(asPublished); err != nil {
		return errorf(ErrRefused, "%w", err)
	}
	return nil
}
