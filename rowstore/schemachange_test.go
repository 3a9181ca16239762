package rowstore_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/store"
)

func TestSchemaChangeIsReported(t *testing.T) {
	t.Parallel()
	for change, want := range map[string]string{
		"add column remark text":                     "<nil>",
		"alter column k type text":                   "<nil>",
		"drop column attempts":                       `attempts: column "attempts" does not exist`,
		"rename column payload to body":              `payload: column "payload" does not exist`,
		"alter column status type varchar(6)":        `status.pending: "PENDING" does not fit column status`,
		"alter column k type bigint using k::bigint": "column k has changed from character varying(20) to bigint",
		"alter column next_at type text":             "next_attempt: column next_at has type text",
	} {
		db := onPostgres(t)
		db.exec(t, refundsDDL)
		s := db.open(t, refunds())
		db.exec(t, "alter table refunds "+change)
		if got := fmt.Sprint(s.(store.Maintainer).Maintain(t.Context())); !strings.Contains(got, want) {
			t.Errorf("after %s: got %s, want %s", change, got, want)
		}
	}
}

// As text, PostgreSQL would return the bytes in hexadecimal.
func TestPayloadThatBecameBytesIsNotSent(t *testing.T) {
	t.Parallel()
	db := onPostgres(t)
	db.exec(t, refundsDDL)
	s := db.open(t, refunds())
	o := newLeaseOwner(t, s)
	db.exec(t, `alter table refunds alter column payload type bytea using payload::bytea`)
	db.exec(t, `insert into refunds (id, k, payload, status) values (1, 'a', 'hello', 'PENDING')`)
	if err := s.(store.Maintainer).Maintain(t.Context()); err == nil {
		t.Fatal("the change is not reported")
	}
	if _, err := o.Claim(t.Context(), store.ClaimParams{Lease: o.lease, Kind: store.Fresh, MaxRecords: 10, MaxBytes: 1 << 20}); err == nil {
		t.Error("rows were claimed")
	}
	noError(t, o.Leave(t.Context()))
	sk := memsink.New(memsink.Config{})
	if drain(t, db.open(t, refunds()), sk); payloads(sk) != "hello" {
		t.Errorf("after a restart, the payload is %s", payloads(sk))
	}
}
