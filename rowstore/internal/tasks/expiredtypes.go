package tasks

import "slices"

// expiredTypes has the types that had an expired claim when a transaction first asked.
//
// The search for the expired claims of one type reads the running tasks of all types. A claim therefore reads
// them once, without locks, and searches only the types that have one.
type expiredTypes struct{ *result[string] }

// queueExpiredTypes sends the query with the next round trip, unless the transaction has done so before.
func (f *fairFinder) queueExpiredTypes(t *claimTx) *expiredTypes {
	return sharedIn(t, "types with expired claims", func() *expiredTypes {
		m, expired := f.finder.m, f.finder.expiredRange(filter{})
		types := lookup[string]{query: `select task_type from ` + m.ByDue + ` where ` + expired.where + ` limit ?`, scan: scanValue[string]}
		return &expiredTypes{types.queue(t, maxBatch)}
	})
}

// include reports whether a type can have an expired claim. The empty name stands for any type.
func (e *expiredTypes) include(t *claimTx, taskType string) (bool, error) {
	if err := e.wait(t); err != nil || len(e.rows) == maxBatch {
		return true, err
	}
	return slices.ContainsFunc(e.rows, func(name string) bool {
		return taskType == "" || sameType(name, taskType)
	}), nil
}
