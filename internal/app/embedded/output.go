package embedded

import (
	"io"
	"log/slog"
	"strings"
	"sync"
)

// output writes the child's messages. Each is one line: a kind, a space and text.
type output struct {
	mu sync.Mutex
	w  io.Writer
	// hints must be set before another goroutine logs.
	hints Hints
}

// send writes one message for each line of text. It ignores errors, because the child ends with its input.
func (o *output) send(kind, text string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	var message strings.Builder
	for line := range strings.SplitSeq(strings.TrimSuffix(text, "\n"), "\n") {
		message.WriteString(kind + " " + strings.ReplaceAll(line, "\r", " ") + "\n")
	}
	_, _ = io.WriteString(o.w, message.String())
}

type writerFunc func(text string)

func (f writerFunc) Write(p []byte) (int, error) { f(string(p)); return len(p), nil }

// logger writes each record as a message whose kind is its level. The parent's log adds the time.
func (o *output) logger(level string, redact func(string) string) *slog.Logger {
	var minimum slog.Level
	_ = minimum.UnmarshalText([]byte(level)) // the configuration has been checked
	lines := writerFunc(func(text string) {
		level, rest, _ := strings.Cut(strings.TrimPrefix(text, "level="), " ")
		o.send(strings.ToLower(level), rest)
	})
	return slog.New(slog.NewTextHandler(lines, &slog.HandlerOptions{Level: minimum, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		_, isError := a.Value.Any().(error)
		switch isText := a.Value.Kind() == slog.KindString; {
		case a.Key == slog.TimeKey, isText && a.Value.String() == "":
			return slog.Attr{}
		case isText, isError:
			a.Value = slog.StringValue(o.hints.applyToLog(a.Key, redact(a.Value.String())))
		}
		return a
	}}))
}
