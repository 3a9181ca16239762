package service

import (
	"context"
	"log/slog"
	"os"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
)

// redactedError is an error whose message does not contain the configuration's secrets.
type redactedError struct {
	message string
	cause   error
}

func (e *redactedError) Error() string { return e.message }

func (e *redactedError) Unwrap() error { return e.cause }

func (s *Service) redact(err error) error {
	if err == nil {
		return nil
	}
	return outrider.WithHint(&redactedError{s.config.Redact(err.Error()), err}, s.config.Redact(outrider.Hint(err)))
}

// newLogger returns the logger of a service. log can be nil.
func newLogger(log *slog.Logger, c *config.Config) *slog.Logger {
	var level slog.Level
	_ = level.UnmarshalText([]byte(c.Log.Level)) // the configuration has been checked
	handler := slog.Default().Handler()
	switch options := (&slog.HandlerOptions{Level: level}); {
	case log != nil:
		handler = log.Handler()
	case c.Log.Format == "json":
		handler = slog.NewJSONHandler(os.Stderr, options)
	case c.HasLogBlock():
		handler = slog.NewTextHandler(os.Stderr, options)
	}
	return slog.New(redactingHandler{handler, c.Redact})
}

// redactingHandler removes secrets from attributes, and drops those that are empty.
type redactingHandler struct {
	slog.Handler
	redact func(string) string
}

func (h redactingHandler) Handle(ctx context.Context, r slog.Record) error {
	redacted := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for a := range r.Attrs {
		redacted.AddAttrs(h.clean(a)...)
	}
	return h.Handler.Handle(ctx, redacted)
}

func (h redactingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return redactingHandler{h.Handler.WithAttrs(h.clean(attrs...)), h.redact}
}

func (h redactingHandler) WithGroup(name string) slog.Handler {
	return redactingHandler{h.Handler.WithGroup(name), h.redact}
}

func (h redactingHandler) clean(attrs ...slog.Attr) (cleaned []slog.Attr) {
	for _, a := range attrs {
		switch v := a.Value.Resolve().Any().(type) {
		case string:
			if v == "" {
				continue
			}
			a.Value = slog.StringValue(h.redact(v))
		case error:
			a.Value = slog.StringValue(h.redact(v.Error()))
		}
		cleaned = append(cleaned, a)
	}
	return cleaned
}
