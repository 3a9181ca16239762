package ops

import (
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
)

var serverLimits = dbcheck.Limits{
	ClockSkew:       2 * time.Second,
	TransactionAge:  5 * time.Minute,
	UnseenWrites:    30 * time.Second,
	ConnectionShare: 0.9,
	LogBytes:        1 << 30,
}

// findingCodes lists the built-in codes. A test compares it with docs/reference/doctor.md.
var findingCodes = map[Severity][]string{
	SeverityCritical: {
		"config-invalid", "database-unreachable", "table-locked", "store-unavailable", "privileges-missing", "transaction-pooler",
		"schema-missing", "schema-incompatible", "schema-drift", "read-only", "binlog-format", "table-not-durable",
		"position-invalid", "rows-missed", "gap-limit", "topology-unsupported", "partition-missing", "failed-rows-deleted", "archive-missing",
		"database-failing", "relay-absent", "application-unresponsive", "sla-exceeded", "keys-blocked", "breaker-open", "destination-unavailable", "test-publish-failed",
		"adopted-deletes", "adopted-failed-deleted", "adopted-application-data", "adopted-jobs", "adopted-library-rows",
		"capture-missing", "capture-unavailable", "capture-mismatch", "capture-inactive", "capture-lost", "capture-rejects-writes",
		"aws-credentials-unavailable",
	},
	SeverityWarning: {
		"check-failed", "clock-skew", "fsync-off", "async-commit", "galera-cluster", "old-transaction", "connections-low", "connections-refused", "renewals-slow", "updates-slow", "slot-lag", "wal-large",
		"schema-outdated", "ops-tables-missing", "doorbell-missing", "doorbell-queue-full",
		"index-invalid", "index-missing", "autovacuum-off", "ids-low", "gaps-open", "partitions-low", "payload-oversize",
		"delivery-failing", "cause-unknown", "unmapped-status", "rows-isolated", "stuck-publishing", "failed-events", "deliveries-unrecorded",
		"task-running-long", "rows-expired", "rows-requeued", "row-ids-reused", "ids-shared", "relay-stopped", "destination-unserved", "destination-paused", "pause-unconfirmed",
		"destination-renamed", "relays-differ", "worker-absent", "type-unserved", "retries-starved", "type-held", "endpoint-not-found", "operation-stopped", "times-in-future",
		"group-held", "batch-stuck", "failure-handler-missing", "schedule-failing", "schedule-overdue", "schedule-paused", "schedule-ambiguous",
		"retention-unset", "cleanup-paused", "cleanup-failed", "cleanup-late", "cleanup-unpaced", "cleanup-at-peak",
		"destination-unordered", "destination-unsubscribed", "config-conflict", "privileges-unverified", "retention-short",
		"archive-failed", "archive-unavailable", "archive-unwritable", "archives-unrecorded", "event-schemas-unavailable",
		"archives-unprotected", "archive-expiry-delayed", "archive-leftovers",
		"capture-lag", "capture-no-failover", "capture-synchronous", "capture-publication-filter",
		"capture-unverified", "capture-owner-denied", "capture-id-not-unique", "capture-no-order", "capture-child-table", "copies-unused", "events-unread",
		"adopted-no-state", "adopted-history", "adopted-no-discarded", "adopted-id-order", "adopted-ids-again", "adopted-no-zone",
		"adopted-not-except", "adopted-no-payload", "adopted-large-object", "adopted-column-unfit", "adopted-unused-columns",
		"adopted-delivered-pending", "adopted-new-tasks-delayed", "adopted-retries-excluded", "adopted-due-never",
		"aws-refresh-failing", "outcome-unrecorded", "handler-overdue", "task-suspected",
		"other-publisher", "host-backlog", "key-busy", "limit-reached", "worker-waiting", "receiver-slow",
		"schedules-unavailable", "endpoint-schedule-invalid", "endpoint-schedules-unread", "events-missed",
	},
	SeverityInfo: {
		"isolation-level", "partition-default", "partitions-unmanaged", "sla-unset", "age-unmonitored", "destination-unverified",
		"adopted-no-attempts", "adopted-ties", "adopted-null-payloads", "adopted-text-priority", "adopted-external-cleanup", "rows-uncommitted", "table-unserved",
		"capture-wal-unlimited", "capture-messages-public", "capture-publication-wide", "capture-user-unverified",
		"aws-credentials", "ids-can-repeat", "rows-discarded", "events-filtered", "probe-unanswered", "schedule-skipping",
		"published-elsewhere", "ids-repeated", "events-young", "adopted-partial-index", "schedule-undeclared", "tasks-interrupted",
		"cleanup-keeps-rows", "matches-differed", "type-excluded", "replay-running", "task-snoozing-long",
	},
}

// FindingSeverity returns the severity of a built-in code, or "" for any other.
func FindingSeverity(code string) Severity {
	for severity, codes := range findingCodes {
		if slices.Contains(codes, code) {
			return severity
		}
	}
	return ""
}

func parseFindingCodes(texts []string) (codes []string, err error) {
	for _, text := range texts {
		code := strings.ReplaceAll(strings.ToLower(strings.TrimSpace(text)), "_", "-")
		if code != "" && FindingSeverity(code) == "" {
			return nil, outrider.WithHint(errorf(ErrInvalid, "unknown finding code %q", text), "see docs/reference/doctor.md for all codes")
		}
		codes = append(codes, code)
	}
	return codes, nil
}
