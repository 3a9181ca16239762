package pgcdc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outrider-dev/outrider/internal/capture"
)

// firstUserOID is the lowest OID of an object that is not built in.
const firstUserOID = 16384

// decoder turns the pgoutput stream into events.
type decoder struct {
	plan  *capture.Plan
	queue *queue
	start pglogrepl.LSN
	log   *slog.Logger
	// verify returns an error if capture must stop.
	verify func(context.Context) error

	layouts map[uint32]*layout // by relation; nil for other tables
	values  [][]byte
	event   event
	warned  bool

	inTransaction bool
	replayed      bool  // the transaction was captured by an earlier session
	committedAt   int64 // in microseconds
	commitLSN     int64
}

func newDecoder(plan *capture.Plan, q *queue, start pglogrepl.LSN, log *slog.Logger) *decoder {
	return &decoder{plan: plan, queue: q, start: start, log: log, layouts: map[uint32]*layout{}}
}

func (d *decoder) decode(ctx context.Context, data []byte) error {
	if len(data) == 0 {
		return errors.New("empty replication message")
	}
	if data[0] == pglogrepl.PrimaryKeepaliveMessageByteID {
		keepalive, err := pglogrepl.ParsePrimaryKeepaliveMessage(data[1:])
		if err == nil && !d.inTransaction {
			d.queue.advance(position{lsn: keepalive.ServerWALEnd})
		}
		return err
	}
	record, err := pglogrepl.ParseXLogData(data[1:])
	if err != nil || d.irrelevant(record.WALData) {
		return err
	}
	if pglogrepl.MessageType(record.WALData[0]) == pglogrepl.MessageTypeInsert {
		return d.insert(record.WALData[1:])
	}
	message, err := pglogrepl.Parse(record.WALData)
	if err != nil {
		return err
	}
	switch m := message.(type) {
	case *pglogrepl.RelationMessage:
		return d.describe(ctx, m)
	case *pglogrepl.BeginMessage:
		d.inTransaction, d.replayed, d.committedAt = true, m.FinalLSN < d.start, m.CommitTime.UnixMicro()
		d.commitLSN = int64(m.FinalLSN)
	case *pglogrepl.LogicalDecodingMessage:
		d.message(m)
	case *pglogrepl.CommitMessage:
		d.inTransaction = false
		d.queue.advance(position{m.TransactionEndLSN, d.committedAt})
	}
	return nil
}

// irrelevant avoids parsing the other changes that a wider publication sends.
func (d *decoder) irrelevant(message []byte) bool {
	if len(message) < 5 {
		return true
	}
	switch pglogrepl.MessageType(message[0]) {
	case pglogrepl.MessageTypeInsert:
		l, described := d.layouts[binary.BigEndian.Uint32(message[1:])]
		return d.replayed || described && l == nil
	case pglogrepl.MessageTypeUpdate, pglogrepl.MessageTypeDelete, pglogrepl.MessageTypeTruncate:
		return true
	}
	return false
}

// describe records a table's columns. The server sends them again after each change.
func (d *decoder) describe(ctx context.Context, m *pglogrepl.RelationMessage) error {
	d.layouts[m.RelationID] = nil
	if captured, err := d.isCaptured(ctx, m); err != nil || !captured {
		return err
	}
	columns := make([]column, len(m.Columns))
	for i, c := range m.Columns {
		columns[i].name = c.Name
		switch {
		case c.DataType == pgtype.ByteaOID:
			columns[i].kind = capture.Bytes
		case c.DataType == pgtype.BoolOID:
			columns[i].kind = capture.Boolean
		case c.DataType >= firstUserOID:
			columns[i].userType = true
		}
	}
	l := newLayout(d.plan, columns)
	if d.layouts[m.RelationID] = l; len(l.absent) == 0 {
		return nil
	}
	// If the mapping or the publication is wrong, the rows stay in the slot rather than become FAILED.
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()
	return d.verify(ctx)
}

// isCaptured also recognizes the table under a former name, its partitions and its inheritance children.
func (d *decoder) isCaptured(ctx context.Context, m *pglogrepl.RelationMessage) (captured bool, err error) {
	if m.Namespace == d.plan.Schema && m.RelationName == d.plan.Table {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()
	err = d.plan.DB.QueryRowContext(ctx, `
		with recursive ancestors (id) as (select $1::bigint::oid union select inhparent from pg_inherits join ancestors on inhrelid = id)
		select exists (select from ancestors where id = to_regclass($2))`, int64(m.RelationID), d.plan.QuotedTable()).Scan(&captured)
	return captured, err
}

// insert handles the body of an Insert message: the relation's ID and the new row.
func (d *decoder) insert(body []byte) error {
	relation := binary.BigEndian.Uint32(body)
	l := d.layouts[relation]
	var ok bool
	if d.values, ok = appendColumns(d.values[:0], body[4:]); !ok || l == nil || len(d.values) != len(l.columns) {
		return fmt.Errorf("an insert does not match the description of relation %d", relation)
	}
	d.event.reset(d.committedAt)
	l.mapRow(&d.event, d.values, d.commitLSN)
	d.queue.add(&d.event)
	return nil
}

func (d *decoder) message(m *pglogrepl.LogicalDecodingMessage) {
	switch prefixes := d.plan.MessagePrefixes; {
	case !slices.Contains(prefixes, m.Prefix) && !slices.Contains(prefixes, "*"):
	case m.Transactional && !d.replayed:
		d.event.reset(d.committedAt)
		mapMessage(&d.event, d.plan, m.Content)
		d.queue.add(&d.event)
	case !m.Transactional && !d.warned:
		d.warned = true
		d.log.Warn("ignoring non-transactional messages, because their transaction may have rolled back",
			"prefix", m.Prefix, "hint", "pass true as the first argument of pg_logical_emit_message")
	}
}
