package pgcdc

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"golang.org/x/sync/errgroup"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// session is one period in which this relay holds the slot. The server grants a slot to
// one connection at a time, and the epoch fences the writes of the previous holder.
type session struct {
	Config
	state          capture.State
	stream, output *pgconn.PgConn
	decoder        *decoder
	writer         *writer
}

func (s *session) open(ctx context.Context, status *capture.Status) error {
	plan, err := s.DB.PlanFor(ctx, s.Spec, status)
	if err != nil {
		return err
	}
	if s.stream, err = connectReplication(ctx, s.DB, s.Timeout); err != nil {
		return err
	}
	// Commits need not wait for the disk: see writer.confirmDurable.
	// Within a large source transaction, the writer sends a statement at each Interval.
	s.output, err = connect(ctx, s.DB, map[string]string{"synchronous_commit": "off", "default_transaction_isolation": "read committed",
		"idle_in_transaction_session_timeout": fmt.Sprint(connpool.AbandonedAfter.Milliseconds())})
	if err != nil {
		return err
	}
	if err := copySearchPath(ctx, s.DB, s.output); err != nil {
		return err
	}
	if status, err = s.acquire(ctx); err != nil {
		return err
	}
	start := position{lsn: pglogrepl.LSN(s.state.LSN)}
	pending := newQueue(start)
	s.decoder = newDecoder(plan, pending, start.lsn, s.Logger)
	s.decoder.verify = func(ctx context.Context) error {
		_, err := s.checkIntact(ctx)
		return err
	}
	s.writer = &writer{conn: s.output, queue: pending, epoch: s.state.Epoch, checkpoint: start, captured: s.Captured}
	s.writer.confirmed.Store(uint64(status.Slot.Confirmed))
	return nil
}

// acquire takes the slot, and then checks it again, since nothing else can move it now.
func (s *session) acquire(ctx context.Context) (*capture.Status, error) {
	err := pglogrepl.StartReplication(ctx, s.stream, s.DB.Quote(s.state.Object), pglogrepl.LSN(s.state.LSN), pglogrepl.StartReplicationOptions{
		Mode: pglogrepl.LogicalReplication,
		PluginArgs: []string{"proto_version '1'", "publication_names " + sqldb.For(outrider.Postgres).Literal(s.DB.Quote(s.state.Publication)),
			fmt.Sprintf("messages '%t'", len(s.Spec.MessagePrefixes) > 0)},
	})
	if err != nil {
		return nil, fmt.Errorf("start replication: %w", err)
	}
	// The checkpoint can be lower than the starting position only after a database crash.
	err = s.DB.QueryRowContext(ctx, `update outbox_capture set epoch = epoch + 1, owner = $1 where epoch = $2 and lsn >= $3 returning epoch, lsn`,
		s.Owner, s.state.Epoch, s.state.LSN).Scan(&s.state.Epoch, &s.state.LSN)
	if err != nil {
		return nil, fmt.Errorf("take over the checkpoint: %w", err)
	}
	return s.checkIntact(ctx)
}

func (s *session) close(ctx context.Context) {
	for _, conn := range []*pgconn.PgConn{s.output, s.stream} {
		if conn != nil {
			disconnect(ctx, conn)
		}
	}
}

// run returns the first error. Stopping at any point is safe, because the checkpoint commits with the events.
func (s *session) run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return s.receive(ctx) })
	group.Go(func() error { return s.writer.run(ctx, s.Interval) })
	group.Go(func() error { return s.sendStatus(ctx) })
	group.Go(func() error { return s.watchPublication(ctx) })
	<-ctx.Done()
	s.writer.queue.close()
	s.stream.Conn().Close()
	return group.Wait()
}

// receive reads from the protocol layer, so that sendStatus can write concurrently.
func (s *session) receive(ctx context.Context) error {
	var extendedAt time.Time
	for ctx.Err() == nil {
		if time.Since(extendedAt) > time.Second {
			extendedAt = time.Now()
			if err := s.stream.Conn().SetDeadline(extendedAt.Add(ioTimeout)); err != nil {
				return err
			}
		}
		message, err := s.stream.Frontend().Receive()
		switch m := message.(type) {
		case *pgproto3.CopyData:
			err = s.decoder.decode(ctx, m.Data)
		case *pgproto3.ErrorResponse:
			if err = pgconn.ErrorResponseToPgError(m); m.Code == codeUndefinedObject {
				err = s.publicationGap(ctx)
			}
		case *pgproto3.NoticeResponse:
			if m.Routine == "LoadPublications" { // PostgreSQL 18 warns, and skips the changes
				err = s.publicationGap(ctx)
			}
		case *pgproto3.CopyDone, *pgproto3.CommandComplete:
			err = errors.New("the server ended replication")
		}
		if err != nil {
			return fmt.Errorf("read slot %s: %w", s.state.Object, err)
		}
	}
	return ctx.Err()
}

func (s *session) publicationGap(ctx context.Context) error {
	reason := "the slot has changes from a time when publication " + s.state.Publication + " did not exist"
	return errors.Join(errors.New(reason), s.DB.MarkLost(ctx, &s.state, reason))
}

// sendStatus keeps the slot even while a slow write blocks the other goroutines.
// The requested reply carries the server's position.
func (s *session) sendStatus(ctx context.Context) error {
	for ctxtime.Sleep(ctx, s.Interval) {
		update := pglogrepl.StandbyStatusUpdate{WALWritePosition: pglogrepl.LSN(s.writer.confirmed.Load()), ReplyRequested: true}
		if err := pglogrepl.SendStandbyStatusUpdate(ctx, s.stream, update); err != nil {
			return fmt.Errorf("confirm the position of slot %s: %w", s.state.Object, err)
		}
	}
	return ctx.Err()
}

// watchPublication detects the changes of the table and the publication that the stream does not report.
func (s *session) watchPublication(ctx context.Context) error {
	for ctxtime.Sleep(ctx, 5*s.Interval) {
		if _, err := s.checkIntact(ctx); errors.Is(err, capture.ErrLost) || errors.Is(err, capture.ErrMismatch) {
			return err
		}
	}
	return ctx.Err()
}
