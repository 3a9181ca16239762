package logsink

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// file has the methods of *os.File that make its content durable.
type file interface {
	Name() string
	Stat() (fs.FileInfo, error)
	Sync() error
}

// regularFile is a Writer whose lines a power failure can lose. The first sync includes the directory,
// because the file may be new, and its name is stored there.
type regularFile struct {
	file
	directorySynced bool
}

// asRegularFile returns nil for a pipe, a terminal, a device and any Writer that is no file.
func asRegularFile(w io.Writer) *regularFile {
	if f, ok := w.(file); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return &regularFile{file: f}
		}
	}
	return nil
}

func (f *regularFile) sync() error {
	err := ignoreUnsupported(f.Sync())
	if err == nil && !f.directorySynced {
		err = syncDirectoryOf(f.Name())
		f.directorySynced = err == nil
	}
	return err
}

// syncDirectoryOf does nothing where that is impossible: on Windows, and if the directory is not readable.
func syncDirectoryOf(name string) error {
	if target, err := filepath.EvalSymlinks(name); err == nil {
		name = target
	}
	dir, err := os.Open(filepath.Dir(name))
	if err != nil {
		return nil // the lines themselves are synced
	}
	defer dir.Close() //nolint:errcheck // it was not written
	if runtime.GOOS == "windows" {
		return nil
	}
	return ignoreUnsupported(dir.Sync())
}

// ignoreUnsupported accepts a file system that cannot sync.
func ignoreUnsupported(err error) error {
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) {
		return nil
	}
	return err
}
