// Package parquetfile lets package archive write and read Parquet:
//
//	a, err := archive.NewDir(dir, archive.Config{Source: "shop", Format: archive.Parquet, Parquet: parquetfile.Codec{}})
package parquetfile

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"

	"github.com/outrider-dev/outrider/archive/internal/record"
	"github.com/outrider-dev/outrider/store"
)

// Codec implements archive.ParquetCodec.
type Codec struct{}

// rowGroupBytes bounds the uncompressed data that the writer buffers.
const rowGroupBytes = 16 << 20

// parquetEvent is one row. Timestamps have microseconds, which all readers support.
// A time that does not fit is also stored as text.
type parquetEvent struct {
	record.Fields
	CreatedAt        *int64  `parquet:"created_at,timestamp(microsecond)"`
	CreatedAtExact   string  `parquet:"created_at_exact,optional"`
	AvailableAt      *int64  `parquet:"available_at,timestamp(microsecond)"`
	AvailableAtExact string  `parquet:"available_at_exact,optional"`
	Payload          *[]byte `parquet:"payload"`
}

func toTimestamp(t time.Time) (micros *int64, exact string) {
	switch stored := time.UnixMicro(t.UnixMicro()); {
	case t.IsZero() || stored.Unix() != t.Unix():
		return nil, record.FormatTime(t)
	case !stored.Equal(t):
		return new(t.UnixMicro()), record.FormatTime(t)
	default:
		return new(t.UnixMicro()), ""
	}
}

func fromTimestamp(micros *int64, exact string) (time.Time, error) {
	if micros == nil || exact != "" {
		return record.ParseTime(exact)
	}
	return time.UnixMicro(*micros).UTC(), nil
}

func newParquetEvent(e store.Retained) (parquetEvent, error) {
	f, err := record.NewFields(e)
	p := parquetEvent{Fields: f}
	p.CreatedAt, p.CreatedAtExact = toTimestamp(e.Record.CreatedAt)
	p.AvailableAt, p.AvailableAtExact = toTimestamp(e.Record.AvailableAt)
	if e.Record.Payload != nil {
		p.Payload = new(e.Record.Payload)
	}
	return p, err
}

func (p *parquetEvent) event() (store.Retained, error) {
	created, createdErr := fromTimestamp(p.CreatedAt, p.CreatedAtExact)
	available, availableErr := fromTimestamp(p.AvailableAt, p.AvailableAtExact)
	if err := errors.Join(createdErr, availableErr); err != nil {
		return store.Retained{}, err
	}
	var payload []byte
	if p.Payload != nil {
		payload = append([]byte{}, *p.Payload...)
	}
	return p.Retained(payload, created, available)
}

// Write encodes events as one Parquet file. The same events always give the same bytes.
func (Codec) Write(w io.Writer, events func(yield func(store.Retained) error) error) error {
	out := &parquetOutput{out: bufio.NewWriterSize(w, 32<<10)}
	options := []parquet.WriterOption{parquet.Compression(&parquet.Zstd), parquet.DataPageStatistics(false), parquet.WriteBufferSize(0)}
	// The minimum and maximum of a column stay in memory until the footer is written.
	for _, large := range [][]string{{"payload"}, {"headers", "key_value", "value"}, {"columns", "key_value", "value"}} {
		options = append(options, parquet.SkipPageBounds(large...))
	}
	writer := parquet.NewGenericWriter[parquetEvent](out, options...)
	row, buffered := make([]parquetEvent, 1), 0
	err := events(func(e store.Retained) (err error) {
		if row[0], err = newParquetEvent(e); err != nil {
			return err
		}
		if _, err := writer.Write(row); err != nil {
			return err
		}
		buffered += len(e.Record.Payload)
		row[0].EachString(func(s string) { buffered += len(s) })
		if buffered < rowGroupBytes {
			return nil
		}
		buffered = 0
		return writer.Flush()
	})
	if err != nil {
		return err
	}
	return out.finish(writer)
}

// parquetOutput writes a Parquet file without a page index. parquet-go always writes one, with
// empty bounds for the columns in SkipPageBounds, by which Spark skips pages that match.
// Readers lose little: most columns have one page per row group, and row groups keep their bounds.
type parquetOutput struct {
	out     *bufio.Writer
	started bool // the file's header was written
	discard bool
}

func (o *parquetOutput) Write(p []byte) (int, error) {
	if o.discard {
		return len(p), nil
	}
	o.started = true
	return o.out.Write(p)
}

// finish closes an unbuffered writer, and replaces its index and footer with a footer only.
func (o *parquetOutput) finish(writer *parquet.GenericWriter[parquetEvent]) error {
	const magic = "PAR1"
	if err := writer.Flush(); err != nil {
		return err
	}
	o.discard = true
	if err := writer.Close(); err != nil {
		return err
	}
	metadata := writer.File().Metadata()
	for _, group := range metadata.RowGroups {
		for i := range group.Columns {
			c := &group.Columns[i]
			c.ColumnIndexOffset, c.ColumnIndexLength, c.OffsetIndexOffset, c.OffsetIndexLength = 0, 0, 0, 0
		}
	}
	footer, err := thrift.Marshal(new(thrift.CompactProtocol), metadata)
	if err != nil {
		return err
	}
	footer = append(binary.LittleEndian.AppendUint32(footer, uint32(len(footer))), magic...)
	if !o.started { // there are no rows
		footer = append([]byte(magic), footer...)
	}
	if _, err := o.out.Write(footer); err != nil {
		return err
	}
	return o.out.Flush()
}

// Read calls yield for each event of a Parquet file of the given size.
func (Codec) Read(r io.ReaderAt, size int64, yield func(store.Retained) error) error {
	// On S3, each refill of a column's buffer is one request.
	file, err := parquet.OpenFile(r, size, parquet.SkipPageIndex(true), parquet.ReadBufferSize(512<<10))
	if err != nil {
		return err
	}
	for _, group := range file.RowGroups() {
		if err := readRowGroup(group, yield); err != nil {
			return err
		}
	}
	return nil
}

func readRowGroup(group parquet.RowGroup, yield func(store.Retained) error) error {
	reader := parquet.NewGenericRowGroupReader[parquetEvent](group)
	defer reader.Close() //nolint:errcheck // read-only
	rows := make([]parquetEvent, 128)
	for {
		clear(rows) // otherwise the reader reuses maps that were yielded
		n, readErr := reader.Read(rows)
		for i := range n {
			e, err := rows[i].event()
			if err != nil {
				return err
			}
			if err := yield(e); err != nil {
				return err
			}
		}
		if readErr == io.EOF { //nolint:errorlint // a wrapped EOF is a broken connection
			return nil
		} else if readErr != nil {
			return readErr
		}
	}
}
