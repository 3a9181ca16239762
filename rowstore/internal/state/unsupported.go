package state

import "errors"

// Unsupported makes an error match errors.ErrUnsupported without changing its text.
func Unsupported(err error) error { return unsupportedError{err} }

type unsupportedError struct{ error }

func (e unsupportedError) Unwrap() []error { return []error{e.error, errors.ErrUnsupported} }
