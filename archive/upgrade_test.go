package archive

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/store"
)

// releasedName is the archive in testdata/v1/parquet.
const releasedName = "20261225T024324.529251Z-B3X23KAIK5"

// filesIn returns the paths of all files below dir.
func filesIn(t *testing.T, dir string) (paths []string) {
	t.Helper()
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			paths = append(paths, path)
		}
		return err
	}))
	return paths
}

func storeData(t *testing.T, a *Archive, m Manifest, data []byte) {
	t.Helper()
	check(t, a.storage.writeData(t.Context(), m, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	}))
}

// addReleased copies the Parquet archive of version 1, which has the events of samples, to a.
func addReleased(t *testing.T, a *Archive) Manifest {
	t.Helper()
	m := Manifest{Version: version1, Name: releasedName, Format: Parquet}
	data, dataErr := os.ReadFile("testdata/v1/parquet/" + m.file())
	manifest, manifestErr := os.ReadFile("testdata/v1/parquet/" + m.Name + manifestSuffix)
	check(t, errors.Join(dataErr, manifestErr))
	storeData(t, a, m, data)
	check(t, a.storage.writeManifest(t.Context(), m.Name, manifest))
	return m
}

func upgradeAll(t *testing.T, a *Archive) (upgraded []string, err error) {
	t.Helper()
	names, err := a.List(t.Context())
	check(t, err)
	err = a.Upgrade(t.Context(), names, func(name string) { upgraded = append(upgraded, name) })
	return upgraded, err
}

func expectParquetFiles(t *testing.T, a *Archive, names ...string) {
	t.Helper()
	got, err := a.storage.(fileStorage).list(t.Context(), parquetDir)
	check(t, err)
	if !slices.EqualFunc(got, slices.Sorted(slices.Values(names)), func(file, name string) bool { return file == name+".parquet" }) {
		t.Errorf("the directory has %q, want the data of %q", got, names)
	}
}

func onFileStorages(t *testing.T, test func(*testing.T, *Archive)) {
	t.Helper()
	t.Run("Dir", func(t *testing.T) {
		t.Parallel()
		a, _ := newDir(t, Parquet)
		test(t, a)
	})
	t.Run("S3", func(t *testing.T) {
		t.Parallel()
		test(t, newS3(t, newBucket(t), Parquet))
	})
}

func TestParquetDirectoryHoldsNothingElse(t *testing.T) {
	t.Parallel()
	onFileStorages(t, func(t *testing.T, a *Archive) {
		m := write(t, a, func(yield func(store.Retained) error) error {
			check(t, incompressible(300, 1000)(yield))
			expectParquetFiles(t, a) // what a crash would leave
			return nil
		})
		a.format = JSONL
		if lines := write(t, a, sequence(event(1, nil))); m.Version != 2 || lines.Version != 1 {
			t.Errorf("Parquet has version %d, and JSON lines have version %d", m.Version, lines.Version)
		}
		expectParquetFiles(t, a, m.Name)

		storeData(t, a, Manifest{Version: version2, Name: "interrupted", Format: Parquet}, []byte("PAR1"))
		if stray, err := a.StrayFiles(t.Context()); err != nil || !slices.Equal(stray, []string{"parquet/interrupted.parquet"}) {
			t.Errorf("StrayFiles = %q, %v", stray, err)
		}
	})
}

func TestUpgradeOfMixedArchives(t *testing.T) {
	t.Parallel()
	onFileStorages(t, func(t *testing.T, a *Archive) {
		old := addReleased(t, a)
		current := write(t, a, sequence(event(20, nil)))
		a.format = JSONL
		write(t, a, sequence(event(21, nil)))
		restore := func() (events []store.Retained) {
			check(t, a.ReadEvents(t.Context(), nil, time.Time{}, time.Time{}, func(e store.Retained) error {
				events = append(events, e)
				return nil
			}))
			return events
		}
		before := restore()
		if len(before) != len(samples())+2 {
			t.Fatalf("read %d events", len(before))
		}
		for _, want := range [][]string{{old.Name}, nil} {
			if got, err := upgradeAll(t, a); err != nil || !slices.Equal(got, want) {
				t.Fatalf("upgraded %q, want %q: %v", got, want, err)
			}
			expectEvents(t, a, before...)
			expectParquetFiles(t, a, old.Name, current.Name)
		}
		if _, err := a.storage.openData(t.Context(), old); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the original was not deleted: %v", err)
		}
	})
}

func TestUpgradeSurvivesFailureOfAnyRequest(t *testing.T) {
	t.Parallel()
	for allowed, complete := int64(0), false; !complete; allowed++ {
		var left, reads atomic.Int64
		left.Store(1000)
		bucket, c := serveBucket(t, func(r *http.Request) string {
			// Each column of a file is one read. The short form begins a failure at every tenth of those.
			if r.Header.Get("Range") == "" || reads.Add(1)%testkit.Form[int64](10, 1) == 0 {
				left.Add(-1)
			}
			return map[bool]string{true: "AccessDenied"}[left.Load() < 0]
		})
		a := newS3(t, c, Parquet)
		addReleased(t, a)
		left.Store(allowed)
		complete = a.Upgrade(t.Context(), []string{releasedName}, func(string) {}) == nil
		left.Store(1000)
		expectEvents(t, a, samples()...)
		_, err := upgradeAll(t, a)
		check(t, err)
		expectEvents(t, a, samples()...)
		if keys, _ := bucket.Contents(); !slices.Equal(keys, []string{"shop/" + releasedName + manifestSuffix, "shop/parquet/" + releasedName + ".parquet"}) {
			t.Fatalf("after a failure of request %d: %q", allowed+1, keys)
		}
	}
}

// damagingDisk appends a byte to each data file.
type damagingDisk struct{ dirStorage }

func (d damagingDisk) writeData(ctx context.Context, m Manifest, write func(io.Writer) error) error {
	return d.dirStorage.writeData(ctx, m, func(w io.Writer) error {
		err := write(w)
		_, extraErr := w.Write([]byte{0})
		return errors.Join(err, extraErr)
	})
}

func TestUpgradeKeepsOriginalIfEitherFileIsDamaged(t *testing.T) {
	t.Parallel()
	a, dir := newDir(t, Parquet)
	old := addReleased(t, a)
	a.storage = damagingDisk{dirStorage{dir}}
	if _, err := upgradeAll(t, a); !errors.Is(err, ErrCorrupt) {
		t.Errorf("with a damaged replacement: %v", err)
	}
	expectEvents(t, a, samples()...)

	a.storage = dirStorage{dir}
	check(t, os.Truncate(filepath.Join(dir, old.file()), 100))
	if _, err := upgradeAll(t, a); !errors.Is(err, ErrCorrupt) || !slices.Contains(filesIn(t, dir), old.file()) {
		t.Errorf("with a damaged original: %v, %q", err, filesIn(t, dir))
	}
}
