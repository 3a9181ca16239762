package state

import (
	"database/sql"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// SendReader reads rows that are about to be sent. With each row, it reads the highest flagged
// sort key, the fingerprint, and the outbox's number, which another process can replace.
type SendReader struct {
	// Columns is the select list. Like mapping.Records.Full, it has one placeholder and needs Records.Join.
	Columns string

	reader   *mapping.Reader
	lastFlag []byte
}

// NewSendReader returns a SendReader for one or more queries.
func (o *Outbox) NewSendReader() *SendReader {
	number := `coalesce((select outrider_source.number from {sources} outrider_source where outrider_source.source = ` + o.Literal(o.Source) + `), 0)`
	s := &SendReader{Columns: o.Records.Full + `, ` + o.Flags.last() + `, ` + number + `, ` + o.Fingerprint.Joined}
	s.reader = o.Records.Reader(0, &s.lastFlag)
	s.reader.Also(&s.reader.Number, o.Fingerprint.Dest(&s.reader.Fingerprint))
	return s
}

// Scan reads the current row.
func (s *SendReader) Scan(rows *sql.Rows, out *Row) error { return s.reader.Scan(rows, &out.Row) }

// LastFlag returns the highest flagged sort key that was read with the last row, or "".
func (s *SendReader) LastFlag() mapping.SortKey { return mapping.SortKey(s.lastFlag) }
