package faults

import (
	"context"
	"errors"
	"sync/atomic"
)

// ErrSecret is the error of a Secret without a value.
var ErrSecret = errors.New("the secret store is down")

// Secret is a secret.Source that fails while it is empty, as it is initially.
type Secret struct{ value atomic.Pointer[string] }

// Set replaces the value.
func (s *Secret) Set(value string) { s.value.Store(&value) }

// Current implements secret.Source.
func (s *Secret) Current(context.Context) (string, error) {
	if value := s.value.Load(); value != nil && *value != "" {
		return *value, nil
	}
	return "", ErrSecret
}
