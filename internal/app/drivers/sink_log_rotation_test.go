package drivers

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/sink"
)

func TestLogFileFollowsARotation(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "events.jsonl")
	c, err := config.Parse("f", fmt.Appendf(nil, "sources: [{name: s, sqlite: {path: x}}]\ndestinations: [{name: d, log: {file: %q}}]", path), os.LookupEnv)
	if err != nil {
		t.Fatal(err)
	}
	s, err := OpenSink(c.Destinations[0], io.Discard, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(t.Context())
	send := func() (r sink.Result) {
		s.Publish(t.Context(), sink.Batch{Messages: []sink.Message{{Record: &outrider.Record{}}}, Report: func(_ int, got sink.Result) { r = got }})
		return r
	}
	for name, rotate := range map[string]func() error{
		"deleted": func() error { return os.Remove(path) },
		"renamed": func() error { return os.Rename(path, path+".1") },
		"replaced": func() error {
			if err := os.Rename(path, path+".2"); err != nil {
				return err
			}
			return os.WriteFile(path, nil, 0o600)
		},
	} {
		if err := rotate(); err != nil {
			t.Fatal(err)
		}
		r := send()
		if text, err := os.ReadFile(path); r.Status != sink.Delivered || strings.Count(string(text), "\n") != 1 {
			t.Fatalf("%s: the result is %+v, and the file has %q (%v)", name, r, text, err)
		}
	}
	if err := os.RemoveAll(filepath.Dir(path)); err != nil {
		t.Fatal(err)
	}
	if r := send(); r.Status != sink.NotSent {
		t.Errorf("without the directory, the result is %+v", r)
	}
}
