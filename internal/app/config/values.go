package config

import (
	"fmt"
	"log/slog"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/internal/text/redact"
)

// Redacted stands for a secret wherever one would be shown.
const Redacted = "[redacted]"

// Secret is a text that no output shows, whatever it is printed with. It is
// behind a pointer because fmt calls no methods on what is in unexported fields.
type Secret struct {
	value *string
	file  *secretFile // nil unless it was given as {file: PATH}
}

// NewSecret makes one.
func NewSecret(value string) Secret { return Secret{value: &value} }

// Reveal returns the text as it was loaded. Long-lived connections also need Source.
func (s Secret) Reveal() string {
	if s.value == nil {
		return ""
	}
	return *s.value
}

// IsZero reports whether there is none.
func (s Secret) IsZero() bool { return s.Reveal() == "" }

// String never is the text; nor is what the other methods give.
func (s Secret) String() string {
	if s.IsZero() {
		return ""
	}
	return Redacted
}

// Format implements fmt.Formatter: no verb shows the text.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(s.String())) }

// MarshalText implements encoding.TextMarshaler.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// LogValue implements slog.LogValuer.
func (s Secret) LogValue() slog.Value { return slog.StringValue(s.String()) }

// Path is a file's name. In the file it is relative to the file's own folder.
type Path string

// Size is a number of bytes, written with an optional unit such as MB or MiB.
type Size int

// String is the size as it is written in the file.
func (s Size) String() string {
	for _, u := range units {
		if s != 0 && int(s)%u.bytes == 0 {
			return strconv.Itoa(int(s)/u.bytes) + u.name
		}
	}
	return strconv.Itoa(int(s))
}

var units = []struct {
	name  string
	bytes int
}{{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}}

var passwordPair = regexp.MustCompile(`(?i)\bpassword\s*=\s*('(?:[^'\\]|\\.)*'|[^\s'&]+)`)

// dsnSecrets are what of a DSN must not be shown: itself, then its parts.
func dsnSecrets(dsn string) []string {
	out := []string{dsn}
	if u, err := url.Parse(dsn); err == nil && u.User != nil {
		if p, ok := u.User.Password(); ok {
			out = append(out, p, url.QueryEscape(p), url.PathEscape(p))
			if _, raw, ok := strings.Cut(u.User.String(), ":"); ok {
				out = append(out, raw)
			}
		}
	}
	for _, m := range passwordPair.FindAllStringSubmatch(dsn, -1) {
		out = append(out, strings.Trim(m[1], "'"))
	}
	return out
}

// Redact takes out of a text what is secret in the configuration.
func (c *Config) Redact(s string) string {
	for _, secret := range c.secrets {
		// Shorter ones would hit words that have nothing to do with them.
		for _, text := range secret.sensitive() {
			if len(text) >= 3 {
				s = strings.ReplaceAll(s, text, Redacted)
			}
		}
	}
	if c.urls != nil {
		s = c.urls.Replace(c.webhooks.Replace(s))
	}
	return s
}

// RedactDSN returns a DSN or URL with its credentials masked.
func RedactDSN(dsn string) string { return redact.URL(dsn) }
