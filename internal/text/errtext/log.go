package errtext

import (
	"context"
	"log/slog"
)

// Logged marks the text of a delivery error in a log record. Handlers receive it as a string.
type Logged string

// LogValue implements slog.LogValuer.
func (l Logged) LogValue() slog.Value { return slog.StringValue(string(l)) }

// MaskLog returns a logger that replaces each Logged attribute of a record with its
// Summary. Other errors, such as those of the database, remain.
func MaskLog(log *slog.Logger) *slog.Logger { return slog.New(maskingHandler{log.Handler()}) }

type maskingHandler struct{ slog.Handler }

func (h maskingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return maskingHandler{h.Handler.WithAttrs(attrs)}
}

func (h maskingHandler) WithGroup(name string) slog.Handler {
	return maskingHandler{h.Handler.WithGroup(name)}
}

func (h maskingHandler) Handle(ctx context.Context, r slog.Record) error {
	masked := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for attr := range r.Attrs {
		if text, ok := attr.Value.Any().(Logged); ok {
			attr.Value = slog.StringValue(Summary(string(text)))
		}
		masked.AddAttrs(attr)
	}
	return h.Handler.Handle(ctx, masked)
}
