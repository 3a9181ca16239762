package logsink_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/logsink"
	"github.com/outrider-dev/outrider/sink"
)

// syncedFile counts its syncs, and the bytes that were written after the last one.
type syncedFile struct {
	*os.File
	syncs, unsynced int
	err             error
}

func (f *syncedFile) Write(p []byte) (int, error) {
	f.unsynced += len(p)
	return f.File.Write(p)
}

func (f *syncedFile) Sync() error {
	f.syncs, f.unsynced = f.syncs+1, 0
	return f.err
}

func TestFileIsSyncedBeforeItsEventsAreDelivered(t *testing.T) {
	regular := filepath.Join(t.TempDir(), "events.jsonl")
	for name, c := range map[string]struct {
		path  string
		err   error
		syncs int
		want  sink.Status
	}{
		"file":        {regular, nil, 1, sink.Delivered},
		"failed sync": {regular, syscall.EIO, 1, sink.Unknown},
		"unsupported": {regular, syscall.EINVAL, 1, sink.Delivered},
		"device":      {os.DevNull, syscall.EIO, 0, sink.Delivered},
	} {
		t.Run(name, func(t *testing.T) {
			file, err := os.OpenFile(c.path, os.O_WRONLY|os.O_CREATE, 0o600)
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			f := &syncedFile{File: file, err: c.err}
			s, err := logsink.New(logsink.Config{Writer: f})
			if err != nil {
				t.Fatal(err)
			}
			reported := 0
			s.Publish(t.Context(), sink.Batch{Messages: []sink.Message{message("1"), message("2"), message("3")}, Report: func(_ int, r sink.Result) {
				if reported++; r.Status != c.want || c.syncs > 0 && f.unsynced > 0 {
					t.Errorf("the result is %+v, with %d unsynced bytes", r, f.unsynced)
				}
			}})
			if reported != 3 || f.syncs != c.syncs {
				t.Errorf("%d results after %d syncs", reported, f.syncs)
			}
		})
	}
}
