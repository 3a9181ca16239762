package ops

import "github.com/outrider-dev/outrider/store"

// optionalInterfaces has the interfaces that only some SQL stores implement. A field is nil if
// the store does not implement its interface.
type optionalInterfaces struct {
	batchOperator    store.BatchOperator // only for tasks
	historian        store.Historian     // masks its receipts
	partitionLister  store.PartitionLister
	rebaser          store.Rebaser
	retirer          store.Retirer
	rowStore         store.RowStore // its entries are not masked, and must only be counted
	scheduleOperator store.ScheduleOperator
	timePartitioner  store.TimePartitioner
	troubleLister    store.TroubleLister
}

func optionalInterfacesOf(s store.SQLStore) (o optionalInterfaces) {
	if historian, ok := s.(store.Historian); ok {
		o.historian = maskedHistorian{historian}
	}
	o.partitionLister, _ = s.(store.PartitionLister)
	o.rebaser, _ = s.(store.Rebaser)
	o.retirer, _ = s.(store.Retirer)
	o.rowStore, _ = s.(store.RowStore)
	o.scheduleOperator, _ = s.(store.ScheduleOperator)
	o.timePartitioner, _ = s.(store.TimePartitioner)
	o.troubleLister, _ = s.(store.TroubleLister)
	return o
}

// discardWrites describes what a discard changes in the application's table, if there is one.
func (o optionalInterfaces) discardWrites() string {
	if o.rowStore == nil {
		return ""
	}
	return o.rowStore.DiscardWrites()
}

// checkDiscard returns ErrRefused if the store refuses every discard.
func (o optionalInterfaces) checkDiscard(asPublished bool) error {
	if o.rowStore == nil {
		return nil
	}
	if err := o.rowStore.CheckDiscard(asPublished); err != nil {
		return errorf(ErrRefused, "%w", err)
	}
	return nil
}
