package embedded

import (
	"encoding/base64"
	"encoding/json"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
)

// output writes the child's messages. Each is one line: a kind, a space and text.
type output struct {
	mu     sync.Mutex
	w      io.Writer
	events atomic.Int64 // sent since the last wait of a test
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

// sendEvent passes on a line of a log destination. It always encodes the payload, which the parent's JSON parser could alter.
func (o *output) sendEvent(line string) {
	var event map[string]json.RawMessage
	if err := json.Unmarshal([]byte(line), &event); err == nil && event["payload"] != nil {
		event["payload_base64"] = []byte(`"` + base64.StdEncoding.EncodeToString(event["payload"]) + `"`)
		delete(event, "payload")
		if text, err := json.Marshal(event); err == nil {
			line = string(text)
		}
	}
	o.events.Add(1)
	o.send("sent", line)
}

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
			a.Value = slog.StringValue(redact(a.Value.String()))
		}
		return a
	}}))
}
