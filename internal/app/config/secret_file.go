package config

import (
	"context"
	"slices"
	"sync"

	"github.com/outrider-dev/outrider/secret"
)

// redactedVersions is how many values of a rotating secret are kept for redaction.
const redactedVersions = 8

// secretFile follows the file of a {file: PATH} secret.
type secretFile struct {
	path    string
	content secret.Source
	convert func(string) string // optional; set only during decoding

	mu     sync.Mutex
	recent []string // the latest distinct values, newest last
}

// Current returns the present value of a {file: PATH} secret, and otherwise that of Reveal.
func (s Secret) Current(ctx context.Context) string {
	if s.file == nil {
		return s.Reveal()
	}
	value, err := s.file.content.Current(ctx)
	if err != nil { // a pipe, or a file that was removed after loading
		return s.Reveal()
	}
	if s.file.convert != nil {
		value = s.file.convert(value)
	}
	s.file.remember(value)
	return value
}

// Source returns Current as a secret.Source, or nil if the secret cannot change.
func (s Secret) Source() secret.Source {
	if s.file == nil {
		return nil
	}
	return secret.Func(func(ctx context.Context) (string, error) { return s.Current(ctx), nil })
}

// comparableSource is like Source, but its results are equal while the path and the loaded value
// are. A reload keeps browser sessions only if the authentication settings are equal.
func (s Secret) comparableSource() secret.Source {
	if s.file == nil {
		return nil
	}
	return uncachedFile{s.file.path, s.value}
}

type uncachedFile struct {
	path   string
	loaded *string
}

func (f uncachedFile) Current(ctx context.Context) (string, error) {
	if value, err := secret.File(f.path).Current(ctx); err == nil {
		return value, nil
	}
	return *f.loaded, nil
}

func (f *secretFile) remember(value string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !slices.Contains(f.recent, value) {
		f.recent = append(f.recent[max(0, len(f.recent)+1-redactedVersions):], value)
	}
}

// sensitive returns the texts to redact: the loaded value, and recent values with their passwords.
func (s Secret) sensitive() []string {
	if s.file == nil {
		return []string{s.Reveal()}
	}
	s.file.mu.Lock()
	defer s.file.mu.Unlock()
	var texts []string
	for _, value := range slices.Backward(s.file.recent) {
		texts = append(texts, dsnSecrets(value)...)
	}
	return append(texts, s.Reveal())
}

// newSecret returns the secret that n defines, whose value is now text.
func (d *decoder) newSecret(n *node, text string) Secret {
	s := NewSecret(text)
	if file := child(n, "file"); file != nil {
		s.file = &secretFile{path: d.path(file.text), content: secret.File(d.path(file.text))}
	} else if env := child(n, "env"); env != nil && d.rotating[env.text] != nil {
		s.file = &secretFile{content: d.rotating[env.text]}
	}
	if s.file != nil {
		d.secrets = slices.Insert(d.secrets, 0, s) // first, because a new value can contain the loaded one
	}
	return s
}
