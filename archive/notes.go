package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

const (
	notesDir     = "notes/"
	noteSuffix   = ".json"
	maxNoteBytes = 1 << 20
)

// ListNotes returns the names of the notes in ascending order. A note is a small file in which
// an ops.Cleaner records a period or a pause, which the copies of its database then honor.
//
// For an archive in a table, which is copied with its database, all methods for notes return errors.ErrUnsupported.
func (a *Archive) ListNotes(ctx context.Context) ([]string, error) {
	s, ok := a.storage.(fileStorage)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	files, err := s.list(ctx, notesDir)
	var names []string
	for _, file := range files {
		if name, ok := strings.CutSuffix(file, noteSuffix); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, err
}

// ReadNote returns up to 1 MiB of a note.
func (a *Archive) ReadNote(ctx context.Context, name string) ([]byte, error) {
	s, path, err := a.locateNote(name)
	if err != nil {
		return nil, err
	}
	r, err := s.open(ctx, path)
	if err != nil {
		return nil, err
	}
	defer r.Close() //nolint:errcheck // read-only
	return io.ReadAll(io.LimitReader(r, maxNoteBytes))
}

// WriteNote durably stores a new note. If the source's directory does not exist, there is no
// archive to protect on this host, and the error is fs.ErrNotExist.
func (a *Archive) WriteNote(ctx context.Context, name string, data []byte) error {
	s, path, err := a.locateNote(name)
	if err != nil {
		return err
	}
	return s.addFile(ctx, path, data)
}

func (a *Archive) locateNote(name string) (_ fileStorage, path string, _ error) {
	s, ok := a.storage.(fileStorage)
	switch {
	case !ok:
		return nil, "", errors.ErrUnsupported
	case !validName.MatchString(name):
		return nil, "", fmt.Errorf("%w: %.128q is not the name of a note", ErrConfig, name)
	}
	return s, notesDir + name + noteSuffix, nil
}
