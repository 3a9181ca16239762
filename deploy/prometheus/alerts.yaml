# Alerts for Outrider. See docs/guides/monitoring.md. Each rule combines all relays of a source,
# so source names must be unique among the relays that this Prometheus scrapes.
groups:
  - name: outrider
    rules:
      - alert: OutriderRelayAbsent
        expr: absent(outrider_relay_ready)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Prometheus cannot scrape any relay.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/relay-down.md

      - alert: OutriderRelayDown
        expr: |
          max by (source) (last_over_time(outrider_relay_ready[1d]))
          unless on (source) outrider_relay_ready == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No relay is ready for source {{ $labels.source }}.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/relay-down.md

      - alert: OutriderSLABreached
        expr: max by (source, destination, event_type) (outrider_sla_age_seconds > outrider_sla_max_age_seconds)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Events of type {{ $labels.event_type }} for {{ $labels.destination }} are older than their SLA.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/relay-behind.md

      - alert: OutriderBacklogLarge
        expr: |
          max by (source, destination) (outrider_pending_events) >= 10000
          unless on (source, destination) outrider_destination_paused == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: At least 10,000 events are pending for {{ $labels.destination }}.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/relay-behind.md

      - alert: OutriderDestinationDown
        expr: |
          max by (source, destination) (outrider_circuit_state == 1)
          unless on (source, destination) outrider_destination_paused == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The circuit breaker of {{ $labels.destination }} is open.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/destination-down.md

      - alert: OutriderDestinationPaused
        expr: max by (source, destination) (outrider_destination_paused) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Destination {{ $labels.destination }} has been paused for an hour.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/destination-down.md

      # A schedule stops counting ten minutes after its declaration was removed.
      - alert: OutriderScheduleFailing
        expr: max by (source) (outrider_failing_schedules) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A recurring task of source {{ $labels.source }} cannot run.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/schedule-failing.md

      - alert: OutriderHeartbeatMissing
        expr: |
          time() - max by (source, destination) (max_over_time(outrider_canary_last_timestamp_seconds[3h]))
          > on (source) group_left 60 + 3 * max by (source) (outrider_canary_interval_seconds)
          unless on (source, destination) outrider_destination_paused == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Heartbeat events do not reach {{ $labels.destination }}.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/relay-down.md

      - alert: OutriderEventsFailing
        expr: |
          max by (source, destination, event_type) (outrider_failed_events)
          > min by (source, destination, event_type) (min_over_time(outrider_failed_events[15m]))
        labels: {severity: warning}
        annotations:
          summary: More events of type {{ $labels.event_type }} have become FAILED for {{ $labels.destination }}.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/poison-message.md

      - alert: OutriderFailedEventOld
        expr: time() - max by (source, destination) (outrider_oldest_failed_timestamp_seconds > 0) > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A FAILED event for {{ $labels.destination }} is more than an hour old.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/poison-message.md

      - alert: OutriderKeyBlocked
        expr: time() - max by (source, destination) (outrider_oldest_blocked_timestamp_seconds > 0) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An undelivered event is blocking its key for {{ $labels.destination }}.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/key-blocked.md

      # The second term detects the first error, which creates the series.
      - alert: OutriderPermissionOrTargetMissing
        expr: |
          sum by (source, destination) (
            increase(outrider_publish_errors_total{error_class=~"auth|no_target"}[10m]) > 0
            or (outrider_publish_errors_total{error_class=~"auth|no_target"}
              unless outrider_publish_errors_total{error_class=~"auth|no_target"} offset 10m)
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: Destination {{ $labels.destination }} denies access or lacks a target.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/missing-permission-or-topic.md

      # The second term detects the first error, which creates the series.
      - alert: OutriderEventsInvalid
        expr: |
          sum by (source, destination) (
            increase(outrider_publish_errors_total{error_class="invalid"}[10m]) > 0
            or (outrider_publish_errors_total{error_class="invalid"}
              unless outrider_publish_errors_total{error_class="invalid"} offset 10m)
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: Destination {{ $labels.destination }} rejects events as invalid.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/wrong-schema.md

      - alert: OutriderPublishingStuck
        expr: max by (source, destination) (outrider_stuck_publishing_events) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No relay is sending the claimed events for {{ $labels.destination }}.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/stuck-publishing.md

      - alert: OutriderPublishingOld
        expr: |
          max by (source, destination) (
            outrider_oldest_publishing_timestamp_seconds > 0
            and changes(outrider_oldest_publishing_timestamp_seconds[5m]) == 0
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The same event has been PUBLISHING to {{ $labels.destination }} for minutes.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/stuck-publishing.md

      - alert: OutriderEventsMissed
        expr: sum by (source) (increase(outrider_sweep_found_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: A consistency check found missed events in source {{ $labels.source }}.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/replay-range.md

      - alert: OutriderLeasesLost
        expr: sum by (source, destination) (increase(outrider_lease_expired_total[15m])) > 3
        labels: {severity: warning}
        annotations:
          summary: Relays keep losing leases for {{ $labels.destination }}, which causes duplicates.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/duplicates.md

      - alert: OutriderOperationStalled
        expr: |
          max by (source, verb) (
            outrider_bulk_operation_remaining > 0 and changes(outrider_bulk_operation_remaining[30m]) == 0
          )
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: A {{ $labels.verb }} in source {{ $labels.source }} is paused, unapproved or not progressing.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/wrong-redrive.md

      - alert: OutriderOldTransaction
        expr: time() - max by (source) (outrider_oldest_transaction_timestamp_seconds > 0) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A long transaction prevents vacuum in source {{ $labels.source }}.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/old-transaction.md

      - alert: OutriderClockSkew
        expr: max by (source, instance) (abs(outrider_clock_skew_seconds)) > 5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The clocks of a relay and source {{ $labels.source }} differ by more than 5 seconds.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/clock-skew.md

      - alert: OutriderTimePartitionsRunningOut
        expr: min by (source) (outrider_next_partition_timestamp_seconds) - time() < 86400
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: The partitions of source {{ $labels.source }} end within a day.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/partition-missing.md

      - alert: OutriderIDPartitionMissing
        expr: max by (source) (outrider_last_partition_ids < 0 or outrider_last_partition_ids > 10000000)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: New partitions are not being created in source {{ $labels.source }}.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/partition-missing.md

      - alert: OutriderCleanupLate
        expr: time() - max by (source, table) (outrider_cleanup_last_run_timestamp_seconds) > 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: No cleanup of {{ $labels.table }} has completed for a day.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/table-too-big.md

      - alert: OutriderCleanupFailing
        expr: sum by (source, table) (increase(outrider_cleanup_failures_total[2h])) > 0
        labels: {severity: warning}
        annotations:
          summary: A cleanup of {{ $labels.table }} failed or could not start.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/table-too-big.md

      - alert: OutriderArchiveFailing
        expr: max by (source, table) (outrider_archive_failing) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An archive of {{ $labels.table }} could not be written or verified.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/archive-failing.md

      - alert: OutriderMetricsStale
        expr: time() - max by (source) (outrider_collector_last_success_timestamp_seconds) > 120
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The database metrics of source {{ $labels.source }} are stale, so other alerts cannot fire.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/metrics-stale.md

      - alert: OutriderMetricsIncomplete
        expr: sum by (source) (increase(outrider_collector_errors_total[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Some database metrics of source {{ $labels.source }} cannot be collected.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/metrics-stale.md

      - alert: OutriderCaptureLost
        expr: max by (source) (outrider_capture_lost) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Capture of source {{ $labels.source }} has stopped and needs a resync.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/capture-lost.md

      - alert: OutriderCaptureInactive
        expr: max by (source) (outrider_capture_active) == 0 unless max by (source) (outrider_capture_lost) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The table of source {{ $labels.source }} is not being captured.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/capture-behind.md

      - alert: OutriderCaptureLag
        expr: max by (source) (outrider_capture_lag_seconds) > 60 and max by (source) (outrider_capture_active) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Capture of source {{ $labels.source }} is more than a minute behind.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/capture-behind.md

      - alert: OutriderCaptureRetainedWAL
        expr: |
          max by (source) (outrider_capture_retained_wal_bytes) > 5 * 2^30
          or max by (source) (outrider_capture_retained_wal_bytes > outrider_capture_wal_headroom_bytes)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The replication slot of source {{ $labels.source }} retains too much WAL.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/capture-behind.md

      - alert: OutriderCertificateFilesInvalid
        expr: max by (owner) (outrider_tls_files_invalid) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The certificate files of {{ $labels.owner }} are invalid, so a restart would fail.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/certificate.md

      - alert: OutriderCertificateExpiring
        expr: |
          min by (owner) (
            outrider_tls_certificate_expiry_timestamp_seconds - time()
            < clamp_max((outrider_tls_certificate_expiry_timestamp_seconds - outrider_tls_certificate_start_timestamp_seconds) / 5, 7 * 86400)
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The certificate of {{ $labels.owner }} expires soon or has expired.
          runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/certificate.md
