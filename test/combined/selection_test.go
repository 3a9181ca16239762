package combined

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
)

// selectionColumns are those of where, expires_at and on_delivery in the adopted table.
const selectionColumns = `approved boolean not null default true, expires_at timestamp null, saga varchar(20), handled int not null default 0, step varchar(40) not null default '1'`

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
	testkit.Eventually(s.t, func() error {
		if s.ledgerOf("orders").count("later-1", accepted) == 0 {
			return errors.New("rows that are not selected block their key")
		}
		return nil
	})
	stale := s.rowOf("stale-1")
	for report, want := range map[string]string{
		s.run(grants.Viewer, "status"):                             "1 event for orders is past expires_at",
		s.get(access.Viewer, "/events"):                            "does not meet the condition in where",
		s.get(access.Viewer, "/api/v1/events?where=state:expired"): `"expired"`,
		s.remote(access.Viewer, "doctor").String():                 "rows-expired",
		s.get(access.Viewer, "/destinations"):                      "1 expired",
		s.run(grants.Viewer, "explain", stale):                     "expires_at has passed",
		s.run(grants.Viewer, "explain", s.rowOf("draft-1")):        "does not meet the condition",
		s.local(grants.Operator, "retry", stale).String():          "not requeued",
	} {
		if !strings.Contains(report, want) {
			s.t.Errorf("want %q in:\n%s", want, report)
		}
	}
	testkit.Eventually(s.t, func() error {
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

// discardExpired removes an expired row with the privileges of an operator.
func (s *scenario) discardExpired() {
	if s.settings.Kind != adopted {
		return
	}
	s.db.exec(grants.App, "insert into shop_outbox (aggregate_type, aggregate_id, event_key, event_type, payload, expires_at) values ('order', 'stale-2', 'k', '%s', '%s', '2001-01-01')",
		placed, newEvent("stale-2").payload())
	token := s.preview(1, "discard", "--where", "state:expired")
	s.remote(access.Operator, "discard", "--token", token, "--reason", "too late").want(s.t, exitAwaitingApproval)
	s.remote(access.Approver, "ops", "approve", token).want(s.t, 0)
	s.want["stale-2"] = "DISCARDED"
	s.expect(s.want)
	s.wantReceipts("stale-2", 0)
}

// rejectCompletion checks that masking covers the database's error about on_delivery, which quotes a
// value that is not in the event.
func (s *scenario) rejectCompletion() {
	if s.settings.Kind != adopted {
		return
	}
	s.db.exec(grants.App, "insert into shop_outbox (aggregate_type, aggregate_id, event_key, event_type, payload, step) values ('order', 'step-1', 'step-1', '%s', '%s', '%s')",
		placed, `{"ref": "ref:step-1"}`, email)
	testkit.Eventually(s.t, func() error {
		if status := s.run(grants.Viewer, "status"); !strings.Contains(status, "completion_rejected") {
			return fmt.Errorf("status does not report the row:\n%s", status)
		}
		return nil
	})
	row := s.rowOf("step-1")
	var stored string
	check(s.t, s.db.connect(grants.Owner).QueryRowContext(s.t.Context(), "select message from "+s.db.own("outbox_row_exceptions")+" where class = 'completion_rejected'").Scan(&stored))
	if !strings.Contains(stored, email) {
		s.t.Fatalf("the database does not quote the value: %s", stored)
	}
	reports := map[string]string{
		"status": s.run(grants.Viewer, "status"), "doctor": s.remote(access.Admin, "doctor").String(),
		"retry": s.remote(access.Admin, "retry", row).String(), "log": s.relayLog(),
	}
	if !strings.Contains(reports["retry"], "rejected the write: [masked]") {
		s.t.Errorf("retry does not report the rejection: %s", reports["retry"])
	}
	for _, path := range []string{"/api/v1/events", "/api/v1/events/" + row + "/explanation", "/api/v1/status", "/", "/failures", "/event?id=" + row} {
		reports[path] = s.get(access.Admin, path)
	}
	for name, report := range reports {
		if strings.Contains(report, email) {
			s.t.Errorf("%s shows the value that the database quoted", name)
		}
	}

	s.db.exec(grants.Owner, "update shop_outbox set step = '1'")
	s.local(grants.Operator, "retry", row) // maintenance may already have marked the row
	s.want["step-1"] = "PUBLISHED"
	s.expect(s.want)
	s.wantReceipts("step-1", 1)
}
