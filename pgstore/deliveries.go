package pgstore

import (
	"context"
	"fmt"

	"github.com/outrider-dev/outrider/internal/storekit/deliverylog"
	"github.com/outrider-dev/outrider/store"
)

// recordingLeaseSQL is leaseSQL that also writes the delivery records in $14. A commit
// therefore needs no additional statement for them.
var recordingLeaseSQL = `with ` + leaseWrites("$10", "") + deliveryWrites + `
	select from l`

const deliveryWrites = `,
	d as (
		insert into outbox_deliveries (` + deliverylog.Columns + `)
		select '', r.first_id, r.nonce, r.last_id, '', l.destination, r.marks, 0, 0, coalesce(l.owner, ''),
			(extract(epoch from clock_timestamp()) * 1000000)::bigint
		from l, json_to_recordset($14) as r(first_id bigint, nonce bigint, last_id bigint, marks text))`

// DeliveryRecords implements store.SQLStore.
func (s *Store) DeliveryRecords(ctx context.Context, entries []store.Entry) (records [][]store.DeliveryRecord, err error) {
	err = s.inspect(ctx, func(ctx context.Context, v view) error {
		records, err = s.deliveryLog.Read(ctx, overrideConn(v.q), entries)
		return err
	})
	if err != nil {
		return nil, Explain(fmt.Errorf("pgstore: %w", err))
	}
	return records, nil
}

// TrimDeliveryRecords implements store.SQLStore.
func (s *Store) TrimDeliveryRecords(ctx context.Context) error {
	if err := s.deliveryLog.Trim(ctx, deliverylog.Trimmer{Read: s.inspectConn, Write: s.inspectConn}); err != nil {
		return Explain(fmt.Errorf("pgstore: %w", err))
	}
	return nil
}

func (v view) diagnoseDeliveries(ctx context.Context, d *store.Diagnosis) error {
	found, err := v.deliveryLog.Diagnose(ctx, overrideConn(v.q))
	d.Findings = append(d.Findings, found...)
	return err
}
