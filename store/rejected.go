package store

import "errors"

// ErrRowRejected reports that the database rejected a write to particular rows, for example
// because of a constraint or a trigger. Operator.Retry and Operator.Skip return it together
// with the number of other events, which they did change. Tasks.End returns it after it has
// isolated the task, which then counts as failed until the database accepts its outcome; the call
// need not be repeated.
//
// It also matches the error for rows of an adopted table that were not requeued because they have
// expired or do not meet the mapping's condition.
var ErrRowRejected = errors.New("the database rejected the write")
