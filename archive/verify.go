package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/outrider-dev/outrider/internal/opskit/readahead"
	"github.com/outrider-dev/outrider/store"
)

// Verify reads an archive back, decodes it and checks that its events equal those
// given to Write. It returns their number. Errors include ErrNotFound, ErrCorrupt
// and ErrNewer.
func (a *Archive) Verify(ctx context.Context, name string) (int64, error) {
	m, err := a.verify(ctx, name)
	return m.Events, err
}

func (a *Archive) verify(ctx context.Context, name string) (Manifest, error) {
	m, err := a.Manifest(ctx, name)
	if err != nil {
		return Manifest{}, err
	}
	if err := a.check(ctx, m); err != nil {
		return Manifest{}, fmt.Errorf("verify archive %s: %w", name, err)
	}
	return m, nil
}

func (a *Archive) check(ctx context.Context, m Manifest) error {
	// The checksum comes first: a damaged length field could make a decoder exhaust memory.
	if err := a.checkData(ctx, m, io.Discard); err != nil {
		return err
	}
	return a.checkEvents(ctx, m)
}

func (a *Archive) checkData(ctx context.Context, m Manifest, copyTo io.Writer) error {
	r, err := a.storage.openData(ctx, m)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s is missing", ErrCorrupt, m.file())
	} else if err != nil {
		return err
	}
	defer r.Close() //nolint:errcheck // read-only
	file := newChecksum()
	for err == nil {
		if err = ctx.Err(); err == nil {
			_, err = io.CopyN(io.MultiWriter(file, copyTo), r, 4<<20)
		}
	}
	switch {
	case err != io.EOF: //nolint:errorlint // a wrapped EOF is a broken connection
		return err
	case file.bytes != m.Bytes:
		return fmt.Errorf("%w: the data has %d bytes, expected %d", ErrCorrupt, file.bytes, m.Bytes)
	case file.sum() != m.SHA256:
		return fmt.Errorf("%w: the data's SHA-256 differs from the manifest", ErrCorrupt)
	}
	return nil
}

// checkEvents is like read without a consumer, but it decodes and hashes concurrently.
func (a *Archive) checkEvents(ctx context.Context, m Manifest) error {
	content := newSummarizer()
	events := func(ctx context.Context, yield func(store.Retained) error) error { return a.decodeData(ctx, m, yield) }
	if err := readahead.Run(ctx, events, store.Retained.Size, content.observe(ctx, func(store.Retained) error { return nil })); err != nil {
		return err
	}
	return content.check(m.Summary)
}

// read decodes an archive, and compares its events with the manifest at the end.
func (a *Archive) read(ctx context.Context, m Manifest, yield func(store.Retained) error) error {
	content := newSummarizer()
	if err := a.decodeData(ctx, m, content.observe(ctx, yield)); err != nil {
		return err
	}
	return content.check(m.Summary)
}

func (a *Archive) decodeData(ctx context.Context, m Manifest, yield func(store.Retained) error) error {
	r, err := a.storage.openData(ctx, m)
	if err != nil {
		return err
	}
	defer r.Close() //nolint:errcheck // read-only
	switch m.Format {
	case Parquet:
		file, ok := r.(io.ReaderAt)
		if !ok {
			return fmt.Errorf("%w: this storage cannot hold Parquet", ErrCorrupt)
		}
		if a.parquet == nil {
			return ErrNoParquet
		}
		return a.parquet.Read(file, m.Bytes, yield)
	case JSONL:
		return readCompressedJSON(r, yield)
	default:
		return readJSON(r, yield)
	}
}
