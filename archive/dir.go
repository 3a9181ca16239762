package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/outrider-dev/outrider"
)

// NewDir keeps archives in the subdirectory c.Source of path. Write creates missing
// directories. New files and directories are accessible only to their owner. If root writes
// to an existing subdirectory, they belong to the owner of that subdirectory.
func NewDir(path string, c Config) (*Archive, error) {
	if path == "" {
		return nil, fmt.Errorf("%w: the directory is required", ErrConfig)
	}
	return newArchive(dirStorage{filepath.Join(path, c.Source)}, c)
}

type dirStorage struct{ path string }

func (d dirStorage) writeData(_ context.Context, m Manifest, write func(io.Writer) error) error {
	return d.writeFile(m.file(), write)
}

func (d dirStorage) writeManifest(ctx context.Context, name string, data []byte) error {
	return d.addFile(ctx, name+manifestSuffix, data)
}

func (d dirStorage) addFile(_ context.Context, path string, data []byte) error {
	if _, err := os.Stat(d.path); err != nil {
		return err
	}
	return d.writeFile(path, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

func (d dirStorage) writeFile(name string, write func(io.Writer) error) error {
	err := createDir(d.path)
	if err == nil {
		err = d.writeAtomically(filepath.Join(d.path, name), write)
	}
	if _, ok := errors.AsType[*fs.PathError](err); ok {
		return outrider.WithHint(err, "check the free space and permissions of "+d.path)
	}
	return err
}

// writeAtomically keeps the temporary file out of parquetDir, where queries would read it.
func (d dirStorage) writeAtomically(path string, write func(io.Writer) error) error {
	f, err := os.CreateTemp(d.path, filepath.Base(path)+".*.tmp")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) //nolint:errcheck // fails after the rename
	d.inheritOwner(f.Chown)
	if err = write(f); err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	dir := filepath.Dir(path)
	if err := createDir(dir); err != nil {
		return err
	}
	if dir != d.path {
		d.inheritOwner(func(uid, gid int) error { return os.Lchown(dir, uid, gid) })
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return syncDir(dir)
}

// createDir is like os.MkdirAll, but makes each new directory durable.
func createDir(path string) error {
	parent := filepath.Dir(path)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) || parent == path {
		return err
	}
	if err := createDir(parent); err != nil {
		return err
	}
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return syncDir(parent)
}

func syncDir(path string) error {
	if runtime.GOOS == "windows" {
		return nil // directories cannot be synced
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (d dirStorage) open(_ context.Context, path string) (io.ReadCloser, error) {
	return os.Open(filepath.Join(d.path, path))
}

func (d dirStorage) openData(ctx context.Context, m Manifest) (io.ReadCloser, error) {
	return d.open(ctx, m.file())
}

func (d dirStorage) openManifest(ctx context.Context, name string) (io.ReadCloser, error) {
	return d.open(ctx, name+manifestSuffix)
}

func (d dirStorage) names(ctx context.Context) ([]string, error) { return manifestNames(ctx, d) }

func (d dirStorage) dataNames(ctx context.Context) ([]string, error) { return dataFileNames(ctx, d) }

func (d dirStorage) remove(ctx context.Context, m Manifest) error { return removeFiles(ctx, d, m) }

func (d dirStorage) list(_ context.Context, dir string) ([]string, error) {
	entries, err := os.ReadDir(filepath.Join(d.path, dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var names []string
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names, nil
}

func (d dirStorage) removeFile(_ context.Context, path string) error {
	if err := os.Remove(filepath.Join(d.path, path)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
