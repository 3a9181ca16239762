package drivers

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/config"
)

// A crash left an incomplete line, so the next event must start a new one.
func TestLogEndsATornLine(t *testing.T) {
	for before, want := range map[string]string{"": "", "{}\n": "{}\n", `{"id": "to`: "{\"id\": \"to\n"} {
		path := filepath.Join(t.TempDir(), "events")
		if before != "" {
			if err := os.WriteFile(path, []byte(before), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		s, err := newLog(&config.LogSink{File: config.Path(path)}, config.Destination{}, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != want {
			t.Errorf("%q is %q then (%v)", before, got, err)
		}
	}
}
