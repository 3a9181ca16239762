package output

import (
	"context"
	"log/slog"

	"github.com/outrider-dev/outrider/internal/app/config"
)

// NewLogger writes to standard error, without secrets. flagsOf returns the flags that select a source
// in a hint; its argument is "" for a message without a source.
func (p *Printer) NewLogger(c config.Log, flagsOf func(source string) string) *slog.Logger {
	var level slog.Level
	_ = level.UnmarshalText([]byte(c.Level)) // the configuration has validated it
	o := &slog.HandlerOptions{Level: level, ReplaceAttr: func(_ []string, at slog.Attr) slog.Attr {
		switch at.Value.Kind() {
		case slog.KindString:
			if at.Value.String() == "" {
				return slog.Attr{}
			}
			at.Value = slog.StringValue(p.Redact(at.Value.String()))
		case slog.KindAny:
			if err, ok := at.Value.Any().(error); ok {
				at.Value = slog.StringValue(p.Redact(err.Error()))
			}
		}
		return at
	}}
	if c.Format == "json" || p.JSON {
		return slog.New(runnableHints{slog.NewJSONHandler(p.Err, o), flagsOf, flagsOf("")})
	}
	return slog.New(runnableHints{slog.NewTextHandler(p.Err, o), flagsOf, flagsOf("")})
}

// runnableHints adds the flags that select the database to the commands in a log's hints.
type runnableHints struct {
	slog.Handler
	flagsOf func(source string) string
	flags   string
}

func (h runnableHints) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, at := range attrs {
		if at.Key == "source" && h.flags == "" {
			h.flags = h.flagsOf(at.Value.String())
		}
	}
	h.Handler = h.Handler.WithAttrs(attrs)
	return h
}

func (h runnableHints) WithGroup(name string) slog.Handler {
	h.Handler = h.Handler.WithGroup(name)
	return h
}

func (h runnableHints) Handle(ctx context.Context, r slog.Record) error {
	out := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	r.Attrs(func(at slog.Attr) bool {
		if at.Key == "hint" && at.Value.Kind() == slog.KindString {
			at.Value = slog.StringValue(Runnable(at.Value.String(), h.flags))
		}
		out.AddAttrs(at)
		return true
	})
	return h.Handler.Handle(ctx, out)
}
