package errtext

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/route"
)

// Logged marks the text of a delivery error in a log record. The text can quote a payload, and
// erasure does not reach logs, so every handler receives only its summary. See WithDetails.
type Logged string

// Own is Logged for an error that a function of this process has returned. A logger from InApplication has its whole text.
type Own string

// LogValue implements slog.LogValuer.
func (o Own) LogValue() slog.Value { return Logged(o).LogValue() }

// loggedCauses are fixed texts that an operator needs in a log, besides the phrases of Summary.
var loggedCauses = []string{
	cause.NotAllowed, route.ErrNoRule.Error(), cause.NoPersistence, cause.Eviction,
	"tls: first record does not look like a TLS handshake", "tls: failed to verify certificate", "tls: bad certificate",
	"tls: protocol version not supported", "tls: unrecognized name", "x509: certificate is valid for", "x509: cannot validate certificate",
}

// ownStart matches the start of a message that names only settings: a timeout, a rate limit, or a template's field.
var ownStart = regexp.MustCompile(`^(?:` +
	`(?:` + cause.TaskTimedOut + `(?: without a response|, because its claim could not be extended)?|the response did not end in time)(?: \([Tt]imeout: [\d.hmsµ]+\))?|` +
	cause.ListenerTimedOut + `\(listener\.timeout: [\d.hmsµ]+\)|` +
	cause.RateLimit + `[\d.]+ requests per second reached for this host|` +
	cause.MissingField + `header\.[\w.-]+, which the template)`)

// databaseCode matches the code in an error of PostgreSQL or MySQL.
var databaseCode = regexp.MustCompile(`\bSQLSTATE [0-9A-Z]{5}\b|\bError \d{4} \([0-9A-Z]{5}\)`)

// LogValue implements slog.LogValuer.
func (l Logged) LogValue() slog.Value { return slog.StringValue(logSummary(string(l))) }

func logSummary(message string) string {
	switch start := ownStart.FindString(message); {
	case start == message:
		return message
	case start != "":
		return strings.TrimSuffix(start, ", which the template") + ": " + Masked
	}
	summary, masked := strings.CutSuffix(Summary(message), Masked)
	if !masked {
		return summary
	}
	if status := Status(message); status != "" && strings.HasPrefix(message[len(status):], cause.HTMLPage) {
		summary = status + cause.HTMLPage + ": "
	}
	for _, c := range loggedCauses {
		if c == message {
			return message
		}
		if strings.Contains(message, c) {
			summary += c + ": "
		}
	}
	if message == "EOF" || strings.HasSuffix(message, ": EOF") {
		return summary + "EOF"
	}
	if code := databaseCode.FindString(message); code != "" && !strings.Contains(message, cause.HTTPStatus) {
		summary += code + ": "
	}
	return summary + Masked
}

// dialed matches the address in an error of package net.
var dialed = regexp.MustCompile(`\bdial tcp:? (?:lookup )?[\w.:\[\]-]*\w`)

// Unreachable returns the attribute "address" for the error of an unavailable destination or endpoint. It is
// empty, and handlers omit it, unless a connection failed. A response can have any text, so it is not searched.
func Unreachable(message string) slog.Attr {
	if words := strings.Fields(dialed.FindString(message)); len(words) > 0 && !strings.Contains(message, cause.HTTPStatus) {
		return slog.String("address", words[len(words)-1])
	}
	return slog.Attr{}
}

// WithDetails returns a logger that repeats a record at the debug level, with the whole text of its
// Logged attributes. If that level is disabled, the record says where to find the text. It does not
// change a logger that is derived from WithDetails or WithoutDetails.
func WithDetails(log *slog.Logger) *slog.Logger {
	if _, decided := log.Handler().(detailHandler); decided {
		return log
	}
	return slog.New(detailHandler{Handler: log.Handler(), details: true})
}

// WithoutDetails returns a logger that has only the summaries at every level.
func WithoutDetails(log *slog.Logger) *slog.Logger {
	return slog.New(detailHandler{Handler: log.Handler()})
}

// InApplication returns a logger for the handlers of a Go program, whose errors belong in its log like those of
// its other code. It logs Own attributes whole, unless log is derived from WithoutDetails.
func InApplication(log *slog.Logger) *slog.Logger {
	h, decided := log.Handler().(detailHandler)
	if !decided {
		h = detailHandler{Handler: log.Handler(), details: true}
	}
	h.own = true
	return slog.New(h)
}

// ForWorker is InApplication for a logger that has no policy yet. It returns any other unchanged.
func ForWorker(log *slog.Logger) *slog.Logger {
	if _, decided := log.Handler().(detailHandler); decided {
		return log
	}
	return InApplication(log)
}

type detailHandler struct {
	slog.Handler
	details, own bool
}

func (h detailHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return detailHandler{h.Handler.WithAttrs(attrs), h.details, h.own}
}

func (h detailHandler) WithGroup(name string) slog.Handler {
	return detailHandler{h.Handler.WithGroup(name), h.details, h.own}
}

// resolveOwn replaces each Own attribute with its text, or with a Logged one.
func (h detailHandler) resolveOwn(r slog.Record) slog.Record {
	resolved := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for attr := range r.Attrs {
		if text, ok := attr.Value.Any().(Own); ok && h.own {
			attr.Value = slog.StringValue(redact.Text(string(text)))
		} else if ok {
			attr.Value = slog.AnyValue(Logged(text))
		}
		resolved.AddAttrs(attr)
	}
	return resolved
}

func (h detailHandler) Handle(ctx context.Context, r slog.Record) error {
	if !h.details {
		return h.Handler.Handle(ctx, r)
	}
	r = h.resolveOwn(r)
	whole, differs := slog.NewRecord(r.Time, slog.LevelDebug, "whole error of the previous record", r.PC), false
	for attr := range r.Attrs {
		if text, ok := attr.Value.Any().(Logged); ok && logSummary(string(text)) != string(text) {
			attr.Value, differs = slog.StringValue(string(text)), true
		}
		whole.AddAttrs(attr)
	}
	switch {
	case !differs:
		return h.Handler.Handle(ctx, r)
	case !h.Enabled(ctx, slog.LevelDebug):
		r = r.Clone()
		r.Add("whole_error", "see outrider explain or status, or the debug level")
		return h.Handler.Handle(ctx, r)
	}
	return errors.Join(h.Handler.Handle(ctx, r), h.Handler.Handle(ctx, whole))
}
