package store

import "errors"

// ErrNotRowID matches the error of a list or scan whose bound cannot be a row ID of the table.
var ErrNotRowID = errors.New("not a row id")
