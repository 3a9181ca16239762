// Package archive stores finished events in a directory, an S3 bucket or a table,
// so that retention can delete them from the outbox.
//
// Each archive is an immutable list of events with a [Manifest]. The manifest is
// written last, so an interrupted write leaves no archive. Events are streamed and
// keep all their bytes. docs/reference/archive-format.md specifies the format.
package archive

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive/internal/record"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

var (
	// ErrConfig reports an invalid setting or argument.
	ErrConfig = record.ErrConfig
	// ErrNotFound reports that no archive has the given name.
	ErrNotFound = errors.New("no such archive")
	// ErrCorrupt reports an invalid manifest, or data that differs from its manifest.
	ErrCorrupt = record.ErrCorrupt
	// ErrNewer reports a manifest version that this build cannot read.
	ErrNewer = outrider.WithHint(errors.New("unsupported archive version"), "upgrade Outrider to read this archive")
	// ErrNoParquet reports that an archive in Parquet format is to be read or written without a ParquetCodec.
	ErrNoParquet = outrider.WithHint(errors.New(`the Parquet format needs a driver; import "github.com/outrider-dev/outrider/service/parquet", and add parquet.Driver{} `+
		`to Drivers of service.Config, or set Parquet of archive.Config to parquetfile.Codec{}`), "add the driver, or use the outrider command with the configuration file")
)

// Format is the encoding of an archive's events, and the extension of its data file.
type Format string

const (
	JSONL   Format = "jsonl.zst" // JSON lines, compressed with Zstandard
	Parquet Format = "parquet"   // Apache Parquet, compressed with Zstandard

	tableFormat Format = "jsonl" // one uncompressed line per table row
)

// Config configures archives that are stored as files.
type Config struct {
	// Source separates outboxes that share a location. It is required, and has up to
	// 128 letters, digits, '.', '-' and '_', starting with a letter or digit.
	Source string
	// Format applies to new archives. Default: JSONL.
	Format Format
	// Parquet is required to write that format, and to read archives that have it. Without it, such an
	// archive is still listed, but reading it returns ErrNoParquet.
	Parquet ParquetCodec
}

// ParquetCodec is the Codec of package archive/parquetfile. It is a separate package, so that
// a program that uses only JSON does not link the Parquet library.
type ParquetCodec interface {
	Write(w io.Writer, events Events) error
	Read(r io.ReaderAt, size int64, yield func(store.Retained) error) error
}

// nameTime is the format of the time with which an archive's name begins.
const nameTime = "20060102T150405.000000Z"

// validName matches source and archive names, which become parts of paths.
var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$`)

// storage holds the archives of one source. A write is durable when it returns.
// Opening a missing manifest or file returns fs.ErrNotExist.
type storage interface {
	writeData(ctx context.Context, m Manifest, write func(io.Writer) error) error
	writeManifest(ctx context.Context, name string, data []byte) error
	// openData returns an io.ReaderAt if the storage supports Parquet.
	openData(ctx context.Context, m Manifest) (io.ReadCloser, error)
	openManifest(ctx context.Context, name string) (io.ReadCloser, error)
	names(ctx context.Context) ([]string, error)
	// dataNames returns at least the names of the archives that have data.
	dataNames(ctx context.Context) ([]string, error)
	// remove deletes the manifest and then the data, if they exist.
	remove(ctx context.Context, m Manifest) error
}

// fileStorage is a directory or a bucket. Paths are relative to the source's directory.
type fileStorage interface {
	// list returns the names in dir, which is empty or ends with a slash, and need not exist.
	list(ctx context.Context, dir string) ([]string, error)
	// open returns fs.ErrNotExist for a missing file.
	open(ctx context.Context, path string) (io.ReadCloser, error)
	// addFile durably writes a small file. It does not create the source's directory.
	addFile(ctx context.Context, path string, data []byte) error
	// removeFile deletes a file, if it exists.
	removeFile(ctx context.Context, path string) error
}

func manifestNames(ctx context.Context, s fileStorage) ([]string, error) {
	files, err := s.list(ctx, "")
	var names []string
	for _, file := range files {
		if name, ok := strings.CutSuffix(file, manifestSuffix); ok {
			names = append(names, name)
		}
	}
	return names, err
}

func dataFileNames(ctx context.Context, s fileStorage) (names []string, _ error) {
	for _, dir := range []string{"", parquetDir} {
		files, err := s.list(ctx, dir)
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			names = append(names, strings.TrimSuffix(strings.TrimSuffix(file, "."+string(JSONL)), "."+string(Parquet)))
		}
	}
	return names, nil
}

func removeFiles(ctx context.Context, s fileStorage, m Manifest) error {
	if err := s.removeFile(ctx, m.Name+manifestSuffix); err != nil {
		return err
	}
	return s.removeFile(ctx, m.file())
}

// Events calls yield for each event of a sequence, and returns the first error.
type Events = func(yield func(store.Retained) error) error

// Archive writes and reads the archives of one source. It is safe for concurrent
// use, also by several processes. Its constructors perform no I/O.
type Archive struct {
	storage storage
	source  string
	format  Format
	parquet ParquetCodec // may be nil
}

func newArchive(s storage, c Config) (*Archive, error) {
	if !validName.MatchString(c.Source) {
		return nil, fmt.Errorf("%w: source is %q; expected letters, digits, '.', '-' and '_'", ErrConfig, c.Source)
	}
	if c.Format == "" {
		c.Format = JSONL
	}
	if c.Format != JSONL && c.Format != Parquet {
		return nil, fmt.Errorf("%w: format is %q; expected %s or %s", ErrConfig, c.Format, JSONL, Parquet)
	}
	if c.Format == Parquet && c.Parquet == nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, ErrNoParquet)
	}
	return &Archive{storage: s, source: c.Source, format: c.Format, parquet: c.Parquet}, nil
}

// Write stores events as a new archive and returns its name. It calls events once.
// Call Verify before deleting the originals.
func (a *Archive) Write(ctx context.Context, events Events) (string, error) {
	now := time.Now().UTC()
	m := Manifest{
		Version: version1, Name: now.Format(nameTime) + "-" + rand.Text()[:10],
		Source: a.source, Format: a.format, ArchivedAt: now,
	}
	if m.Format == Parquet {
		m.Version = version2
	}
	m, err := a.writeData(ctx, m, events)
	if err == nil {
		err = a.writeManifest(ctx, m)
	}
	if err != nil {
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), ctxtime.Limit(3*time.Second))
		defer cancel()
		_ = a.storage.remove(cleanup, m) // data without a manifest is no archive
		return "", fmt.Errorf("write archive %s: %w", m.Name, err)
	}
	return m.Name, nil
}

// writeData stores the events, and returns m with their size, hashes and summary.
func (a *Archive) writeData(ctx context.Context, m Manifest, events Events) (Manifest, error) {
	file, content := newChecksum(), newSummarizer()
	err := a.storage.writeData(ctx, m, func(w io.Writer) error {
		return a.encode(io.MultiWriter(w, file), m.Format, func(yield func(store.Retained) error) error {
			return events(content.observe(ctx, yield))
		})
	})
	if err != nil {
		return m, err
	}
	m.Bytes, m.SHA256, m.Summary = file.bytes, file.sum(), content.result()
	return m, nil
}

func (a *Archive) writeManifest(ctx context.Context, m Manifest) error {
	data, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	return a.storage.writeManifest(ctx, m.Name, append(data, '\n'))
}

func (a *Archive) encode(w io.Writer, f Format, events Events) error {
	switch f {
	case Parquet:
		return a.parquet.Write(w, events)
	case JSONL:
		return writeCompressedJSON(w, events)
	default:
		return WriteJSON(w, events)
	}
}

// List returns the names of the archives, oldest first.
func (a *Archive) List(ctx context.Context) ([]string, error) {
	names, err := a.storage.names(ctx)
	if err != nil {
		return nil, fmt.Errorf("list archives: %w", err)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !validName.MatchString(name) })
	slices.Sort(names)
	return names, nil
}

// ListWithoutData returns the names of the archives that have a manifest but no data, oldest
// first. It reads no data; Verify also finds data that is damaged or incomplete.
func (a *Archive) ListWithoutData(ctx context.Context) ([]string, error) {
	names, err := a.List(ctx) // first, because a manifest is written after its data
	if err != nil || len(names) == 0 {
		return nil, err
	}
	stored, err := a.storage.dataNames(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the data of archives: %w", err)
	}
	slices.Sort(stored)
	return slices.DeleteFunc(names, func(name string) bool {
		_, found := slices.BinarySearch(stored, name)
		return found
	}), nil
}

// Manifest reads the manifest of an archive without checking its data.
func (a *Archive) Manifest(ctx context.Context, name string) (Manifest, error) {
	m, err := a.loadManifest(ctx, name)
	if err != nil {
		return Manifest{}, fmt.Errorf("read manifest %q: %w", name, err)
	}
	return m, nil
}

func (a *Archive) loadManifest(ctx context.Context, name string) (Manifest, error) {
	if !validName.MatchString(name) {
		return Manifest{}, ErrNotFound
	}
	r, err := a.storage.openManifest(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return Manifest{}, ErrNotFound
	} else if err != nil {
		return Manifest{}, err
	}
	defer r.Close() //nolint:errcheck // read-only
	m, err := readManifest(r)
	if err == nil && m.Name != name {
		return Manifest{}, fmt.Errorf("%w: the manifest belongs to %s", ErrCorrupt, m.Name)
	}
	return m, err
}
