package httpsink

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/outrider-dev/outrider/internal/sinkkit/headerfield"
	"github.com/outrider-dev/outrider/secret"
)

// credentials are the signing keys and configured headers at one time. They are immutable.
type credentials struct {
	keys    []string
	signers []signer
	headers map[string]string
	// echoes matches the header values and their predecessors, which requests in flight
	// can still carry. Elements can be nil.
	echoes [2]*regexp.Regexp
}

// refreshCredentials loads the current values of Config.SecretSources and
// Config.HeaderSources. Its errors wrap secret.ErrUnavailable.
func (s *Sink) refreshCredentials(ctx context.Context) error {
	if len(s.cfg.SecretSources)+len(s.cfg.HeaderSources) == 0 {
		return nil
	}
	previous := s.credentials.Load()
	current, err := s.cfg.resolveCredentials(ctx)
	if err != nil || slices.Equal(current.keys, previous.keys) && maps.Equal(current.headers, previous.headers) {
		return err
	}
	for _, key := range current.keys {
		signer, err := newSigner(key)
		if err != nil {
			return fmt.Errorf("%w: signing key: %w", secret.ErrUnavailable, err)
		}
		current.signers = append(current.signers, signer)
	}
	for name, value := range current.headers {
		if err := headerfield.Check(name, value); err != nil {
			return fmt.Errorf("%w: %w", secret.ErrUnavailable, err)
		}
	}
	current.echoes = [2]*regexp.Regexp{valuesOf(current.headers), previous.echoes[0]}
	s.credentials.CompareAndSwap(previous, current) // fails if a concurrent request has refreshed them
	return nil
}

func (c Config) resolveCredentials(ctx context.Context) (*credentials, error) {
	current := &credentials{keys: slices.Clone(c.Secrets), headers: map[string]string{}}
	maps.Copy(current.headers, c.Headers)
	for _, source := range c.SecretSources {
		key, err := secret.Resolve(ctx, source, "")
		if err != nil {
			return nil, fmt.Errorf("signing key: %w", err)
		}
		current.keys = append(current.keys, key)
	}
	for name, source := range c.HeaderSources {
		value, err := secret.Resolve(ctx, source, "")
		if err != nil {
			return nil, fmt.Errorf("header %s: %w", name, err)
		}
		current.headers[name] = value
	}
	return current, nil
}
