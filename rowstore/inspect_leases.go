package rowstore

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/store"
)

var _ store.LeaseInspector = (*Store)(nil)

// InspectLeases implements store.LeaseInspector.
func (s *Store) InspectLeases(ctx context.Context) (store.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	out, err := s.inspectLeases(ctx)
	if err != nil {
		return out, fmt.Errorf("rowstore: status: %w", s.explain(err))
	}
	return out, nil
}

func (s *Store) inspectLeases(ctx context.Context) (out store.Status, err error) {
	if err := s.notice(ctx, 0); err != nil {
		return out, err
	}
	out.Workers = s.events.hasWorkers()
	v, err := s.look(ctx)
	if err != nil {
		return out, err
	}
	if v.hasDestination() {
		leases, err := s.leaseStatus(ctx)
		if err != nil {
			return out, err
		}
		out.Destinations = []store.DestinationStatus{{Name: v.destination, Leases: leases}}
	}
	out.Relays, err = s.relayStatus(ctx)
	return out, err
}

// hasDestination reports whether a relay or worker has registered the source.
func (v *view) hasDestination() bool {
	return v.destination != "" && !(v.s.events.hasWorkers() && v.sc.number == 0)
}

func (s *Store) leaseStatus(ctx context.Context) (leases []store.LeaseStatus, err error) {
	err = s.rows(ctx, func(r *sql.Rows) error {
		var l store.LeaseStatus
		var lanes, expires int64
		err := r.Scan(&l.ID, &lanes, &l.Owner, &l.Epoch, &expires, &l.Gone)
		l.Lanes = store.LaneSet(lanes)
		l.Count, l.Expires = l.Lanes.Len(), time.Duration(expires)*time.Microsecond
		leases = append(leases, l)
		return err
	}, `select l.lease, l.lanes, case when l.owner is null then '' else coalesce(r.name, '(gone)') end, l.epoch, coalesce(r.expires_at - `+s.now+`, 0),
			case when r.relay is not null and `+s.gone+` then 1 else 0 end
		from {leases} l left join {relays} r on r.relay = l.owner where l.source = ? order by l.lease`, s.events.source)
	return leases, err
}

func (s *Store) relayStatus(ctx context.Context) ([]store.RelayStatus, error) {
	relays := []store.RelayStatus{}
	err := s.rows(ctx, func(r *sql.Rows) error {
		var relay store.RelayStatus
		var seen int64
		err := r.Scan(&relay.Name, &seen, &relay.Gone)
		relay.Seen = max(0, time.Duration(seen)*time.Microsecond)
		relays = append(relays, relay)
		return err
	}, `select name, `+s.now+` - seen_at, case when expires_at <= `+s.now+` or `+s.gone+` then 1 else 0 end
		from {relays} where source = ? order by name limit 1000`, s.events.source)
	return relays, err
}
