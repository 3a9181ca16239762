package schema

import (
	"context"
	"database/sql"
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider"
)

func event(eventType, version, payload string) outrider.Event {
	return outrider.Event{AggregateType: "order", AggregateID: "1", Type: eventType, Payload: []byte(payload)}.WithSchemaVersion(version)
}

type statementCounter int

func (c *statementCounter) ExecContext(context.Context, string, ...any) (sql.Result, error) {
	*c++
	return nil, nil
}

func TestEnqueue(t *testing.T) {
	for _, c := range []struct {
		options       Options
		version, want string
	}{
		{Options{}, "", ""},
		{Options{}, " v1", "event 1: Payload was refused: schema JSONOrder/1: /id: is required"},
		{Options{}, "2", "not known yet"},
		{Options{}, "latest", "malformed"},
		{Options{DefaultVersion: "1"}, "", "/id: is required"},
		{Options{RequireVersion: true}, "", "no schema_version"},
	} {
		outbox, err := outrider.New(outrider.Config{Dialect: outrider.Postgres, Validator: NewCatalog(orders, c.options)})
		wantError(t, err, "")
		var statements statementCounter
		err = outbox.Add(t.Context(), &statements, event("JSONOrder", "1", validOrder), event("JSONOrder", c.version, "{}"))
		wantError(t, err, c.want)
		if refused := errors.As(err, new(*outrider.EventError)); refused != (statements == 0) {
			t.Errorf("%d statements with the error %v", statements, err)
		}
	}
}

// changingSource hangs while it has no directory.
type changingSource struct{ atomic.Pointer[Dir] }

func (s *changingSource) Load(ctx context.Context, ref Ref) (*Schema, error) {
	if d := s.Pointer.Load(); d != nil {
		return d.Load(ctx, ref)
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestDeliveryFollowsItsSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var source changingSource
		d := Delivery{Catalog: NewCatalog(&source, Options{})}
		validate := func(version int) error {
			_, err := d.Validate(&outrider.Record{Event: event("T", strconv.Itoa(version), "{}")}, "")
			return err
		}
		start := time.Now()
		for version := range 100 {
			if err := validate(version); !errors.As(err, new(*UnavailableError)) || time.Since(start) > briefWait {
				t.Errorf("with a hanging source: %v after %v", err, time.Since(start))
			}
		}
		for _, step := range []struct {
			dir  *Dir
			want string
		}{
			{new(dirOf()), "not known yet"},
			{new(dirOf("T/1.json", "{")), "unavailable"},
			{new(dirOf("T/1.json", `{"required":["a"]}`)), "/a: is required"},
			{nil, "/a: is required"},
			{new(dirOf("T/1.json", "{}")), ""},
		} {
			source.Store(step.dir)
			for range 2 {
				_ = validate(1) // starts a reload
				time.Sleep(2 * loadTimeout)
			}
			wantError(t, validate(1), step.want)
			synctest.Wait()
		}
	})
}
