package combined

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/grants"
)

// selectionColumns are those of where, expires_at and on_delivery in the adopted table.
const selectionColumns = `approved boolean not null default true, expires_at timestamp null, saga varchar(20), handled int not null default 0`

var oneExpired = regexp.MustCompile(`(?m)^outrider_expired_events\{.*\} 1$`)

// selectRows checks that the relay reports, keeps and later sends the rows that a mapping does not select.
func (s *scenario) selectRows() {
	if s.settings.Kind != adopted {
		return
	}
	const insert = "insert into shop_outbox (aggregate_type, aggregate_id, event_key, event_type, payload, approved, expires_at) values ('order', '%s', 'k', '%s', '%s', %s)"
	for _, row := range [][2]string{{"draft-1", "false, null"}, {"stale-1", "true, '2001-01-01'"}} {
		s.db.exec(grants.App, insert, row[0], placed, newEvent(row[0]).payload(), row[1])
	}
	s.enqueue(event{ref: "later-1", key: "k", eventType: placed}, "PUBLISHED")
	await(s.t, func() error {
		if s.ledgerOf("orders").count("later-1", accepted) == 0 {
			return errors.New("rows that are not selected block their key")
		}
		return nil
	})
	stale := s.rowOf("stale-1")
	for report, want := range map[string]string{
		s.run(grants.Viewer, "status"):                      "1 expired",
		s.get(access.Viewer, "/destinations"):               "1 expired",
		s.run(grants.Viewer, "explain", stale):              "expires_at has passed",
		s.run(grants.Viewer, "explain", s.rowOf("draft-1")): "does not meet the condition",
		s.local(grants.Operator, "retry", stale).String():   "not requeued",
	} {
		if !strings.Contains(report, want) {
			s.t.Errorf("want %q in:\n%s", want, report)
		}
	}
	await(s.t, func() error {
		metrics, err := s.fetch(s.metricsURL("/metrics"), "")
		if err == nil && !oneExpired.MatchString(metrics) {
			err = fmt.Errorf("the metrics do not count the expired row:\n%s", metrics)
		}
		return err
	})
	s.wantReceipts("draft-1", 0)
	s.wantReceipts("stale-1", 0)

	s.db.exec(grants.Owner, "update shop_outbox set approved = true, expires_at = null")
	s.want["draft-1"], s.want["stale-1"] = "PUBLISHED", "PUBLISHED"
	s.expect(s.want)
	var started int
	check(s.t, s.db.connect(grants.Owner).QueryRowContext(s.t.Context(), "select count(*) from shop_outbox where event_key = 'k' and saga = 'STARTED' and handled = 1").Scan(&started))
	if started != 3 {
		s.t.Errorf("on_delivery has changed %d rows, want 3", started)
	}
}
