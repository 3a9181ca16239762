package archive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive/s3bucket"
	"github.com/outrider-dev/outrider/store"
)

func TestIncompleteWriteIsNoArchive(t *testing.T) {
	onStorages(t, func(t *testing.T, a *Archive) {
		_, err := a.Write(t.Context(), func(yield func(store.Retained) error) error {
			check(t, incompressible(300, 1000)(yield))
			expectEvents(t, a) // what a crash would leave
			return io.ErrUnexpectedEOF
		})
		if !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("Write = %v", err)
		}
		failed := event(1, nil)
		failed.States["kafka"] = store.Failed
		if _, err := a.Write(t.Context(), sequence(failed)); err == nil {
			t.Error("a FAILED event was archived")
		}
		expectEvents(t, a)
	})
}

// smallDisk is a storage that runs out of space.
type smallDisk struct {
	storage
	free int64
}

func (d *smallDisk) writeData(ctx context.Context, m Manifest, write func(io.Writer) error) error {
	return d.storage.writeData(ctx, m, func(w io.Writer) error {
		return write(writerFunc(func(p []byte) (int, error) {
			if d.free -= int64(len(p)); d.free < 0 {
				return 0, syscall.ENOSPC
			}
			return w.Write(p)
		}))
	})
}

func (d *smallDisk) writeManifest(context.Context, string, []byte) error {
	if d.free < 0 {
		return errors.New("the failed write of the data was ignored")
	}
	return syscall.ENOSPC
}

func TestFullDiskLeavesNoFiles(t *testing.T) {
	onFormats(t, func(t *testing.T, f Format) {
		for _, free := range []int64{0, 150_000, 299_000, 1 << 30} {
			a, dir := newDir(t, f)
			a.storage = &smallDisk{a.storage, free}
			if _, err := a.Write(t.Context(), incompressible(300, 1000)); !errors.Is(err, syscall.ENOSPC) {
				t.Errorf("%d bytes free: Write = %v", free, err)
			}
			if files := filesIn(t, dir); len(files) > 0 {
				t.Errorf("%d bytes free: left %v", free, files)
			}
		}
	})
}

func TestDamagedFilesAreRejected(t *testing.T) {
	replace := func(from, to string) func([]byte) []byte {
		return func(b []byte) []byte { return bytes.Replace(b, []byte(from), []byte(to), 1) }
	}
	truncate := func(b []byte) []byte { return b[:len(b)-2] }
	cases := map[string]struct {
		manifest bool
		damage   func([]byte) []byte // nil removes the file
		want     error
	}{
		"flipped bit":        {false, func(b []byte) []byte { b[len(b)/2] ^= 1; return b }, ErrCorrupt},
		"truncated data":     {false, truncate, ErrCorrupt},
		"appended data":      {false, func(b []byte) []byte { return append(b, 0) }, ErrCorrupt},
		"missing data":       {false, nil, ErrCorrupt},
		"missing manifest":   {true, nil, ErrNotFound},
		"truncated manifest": {true, truncate, ErrCorrupt},
		"wrong count":        {true, replace(`"events": 4`, `"events": 5`), ErrCorrupt},
		"wrong range":        {true, replace(`"min": "8"`, `"min": "9"`), ErrCorrupt},
		"wrong name":         {true, replace(`"name": "`, `"name": "x`), ErrCorrupt},
		"newer version":      {true, replace(`"version": `, `"bytes": {}, "version": 3`), ErrNewer},
	}
	onFormats(t, func(t *testing.T, f Format) {
		for name, c := range cases {
			t.Run(name, func(t *testing.T) {
				a, dir := newDir(t, f)
				m, intact := write(t, a, sequence(samples()...)), write(t, a, sequence(event(1, nil)))
				path := filepath.Join(dir, m.file())
				if c.manifest {
					path = filepath.Join(dir, m.Name+manifestSuffix)
				}
				data, err := os.ReadFile(path)
				check(t, errors.Join(err, os.Remove(path)))
				if c.damage != nil {
					check(t, os.WriteFile(path, c.damage(data), 0o600))
				}
				if _, err := a.Verify(t.Context(), m.Name); !errors.Is(err, c.want) {
					t.Errorf("Verify = %v, want %v", err, c.want)
				}
				lost, err := a.ListWithoutData(t.Context())
				if want := name == "missing data"; err != nil || (len(lost) > 0) != want || want && !slices.Equal(lost, []string{m.Name}) {
					t.Errorf("ListWithoutData = %v, %v", lost, err)
				}
				_, err = a.Restore(t.Context(), []string{intact.Name, m.Name}, func(store.Retained) error {
					return errors.New("an event was restored before all archives were verified")
				})
				if !errors.Is(err, c.want) {
					t.Errorf("Restore = %v, want %v", err, c.want)
				}
			})
		}
	})
}

func TestDamagedRowsAreRejected(t *testing.T) {
	onDatabases(t, func(t *testing.T, a *Archive, db database) {
		for _, damage := range []string{
			"delete from outbox_archive_events where ordinal = 3",
			"update outbox_archive_events set event = replace(event, 'order', 'other')",
		} {
			m := write(t, a, sequence(samples()...))
			_, err := db.Exec(damage)
			check(t, err)
			if _, err := a.Verify(t.Context(), m.Name); !errors.Is(err, ErrCorrupt) {
				t.Errorf("after %s: Verify = %v", damage, err)
			}
		}
		m := write(t, a, sequence(samples()...))
		_, err := db.Exec("delete from outbox_archive_events where archive = '" + m.Name + "'")
		check(t, err)
		if lost, err := a.ListWithoutData(t.Context()); err != nil || !slices.Equal(lost, []string{m.Name}) {
			t.Errorf("ListWithoutData = %v, %v", lost, err)
		}
	})
}

func TestUnavailableS3(t *testing.T) {
	serve := func(handler http.HandlerFunc) string {
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		return server.URL
	}
	disconnecting := serve(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	stalled := serve(func(http.ResponseWriter, *http.Request) { <-t.Context().Done() })
	bucket := newBucket(t)
	existing := write(t, newS3(t, bucket, JSONL), sequence(samples()...))
	for name, change := range map[string]func(*s3bucket.Config){
		"disconnects":    func(c *s3bucket.Config) { c.Endpoint = disconnecting },
		"stalls":         func(c *s3bucket.Config) { c.Endpoint, c.Timeout = stalled, 20*time.Millisecond },
		"rejects secret": func(c *s3bucket.Config) { c.SecretAccessKey = "outdated" },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := bucket
			change(&c)
			a := newS3(t, c, JSONL)
			_, writeErr := a.Write(t.Context(), sequence(samples()...))
			_, listErr := a.List(t.Context())
			_, verifyErr := a.Verify(t.Context(), existing.Name)
			for _, err := range []error{writeErr, listErr, verifyErr} {
				if outrider.Hint(err) == "" || errors.Is(err, ErrCorrupt) || errors.Is(err, ErrNotFound) {
					t.Errorf("got %v, want a storage error with a hint", err)
				}
			}
		})
	}
}
