# Run with: promtool test rules alerts_test.yaml
# Each alert must fire for the source "shop", and not for the source "healthy".
rule_files: [alerts.yaml]
evaluation_interval: 5m
tests:
  - interval: 1m
    input_series:
      - {series: 'outrider_relay_ready{source="shop"}', values: 1x60 stale}
    alert_rule_test:
      - {alertname: OutriderRelayAbsent, eval_time: 1h}
      - alertname: OutriderRelayAbsent
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Prometheus cannot scrape any relay.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/relay-down.md

  - interval: 1m
    input_series:
      - {series: 'outrider_relay_ready{source="shop",instance="a"}', values: 1x10 stale}
      - {series: 'outrider_relay_ready{source="healthy",instance="a"}', values: 1x10 stale}
      - {series: 'outrider_relay_ready{source="shop",instance="b"}', values: 0x120}
      - {series: 'outrider_relay_ready{source="healthy",instance="b"}', values: 1x120}
    alert_rule_test:
      - alertname: OutriderRelayDown
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: critical, source: shop}
            exp_annotations:
              summary: No relay is ready for source shop.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/relay-down.md

  - interval: 1m
    input_series:
      - {series: 'outrider_sla_age_seconds{source="shop",destination="orders",event_type="Paid"}', values: 45x120}
      - {series: 'outrider_sla_age_seconds{source="healthy",destination="orders",event_type="Paid"}', values: 45x120}
      - {series: 'outrider_sla_max_age_seconds{source="shop",destination="orders",event_type="Paid"}', values: 30x120}
      - {series: 'outrider_sla_max_age_seconds{source="healthy",destination="orders",event_type="Paid"}', values: 300x120}
    alert_rule_test:
      - alertname: OutriderSLABreached
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: critical, source: shop, destination: orders, event_type: Paid}
            exp_annotations:
              summary: Events of type Paid for orders are older than their SLA.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/relay-behind.md

  - interval: 1m
    input_series:
      - {series: 'outrider_pending_events{source="shop",destination="orders"}', values: 10000x120}
      - {series: 'outrider_pending_events{source="healthy",destination="orders"}', values: 10000x120}
      - {series: 'outrider_destination_paused{source="shop",destination="orders"}', values: 0x120}
      - {series: 'outrider_destination_paused{source="healthy",destination="orders"}', values: 1x120}
    alert_rule_test:
      - alertname: OutriderBacklogLarge
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop, destination: orders}
            exp_annotations:
              summary: At least 10,000 events are pending for orders.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/relay-behind.md

  - interval: 1m
    input_series:
      - {series: 'outrider_circuit_state{source="shop",destination="orders"}', values: 1x120}
      - {series: 'outrider_circuit_state{source="healthy",destination="orders"}', values: 2x120}
    alert_rule_test:
      - alertname: OutriderDestinationDown
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: critical, source: shop, destination: orders}
            exp_annotations:
              summary: The circuit breaker of orders is open.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/destination-down.md

  - interval: 1m
    input_series:
      - {series: 'outrider_destination_paused{source="shop",destination="orders"}', values: 1x120}
      - {series: 'outrider_destination_paused{source="healthy",destination="orders"}', values: 0x90 1x30}
    alert_rule_test:
      - alertname: OutriderDestinationPaused
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop, destination: orders}
            exp_annotations:
              summary: Destination orders has been paused for an hour.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/destination-down.md

  - interval: 1m
    input_series:
      - {series: 'outrider_failing_schedules{source="shop"}', values: 1x120}
      - {series: 'outrider_failing_schedules{source="healthy"}', values: 0x108 1x11}
    alert_rule_test:
      - alertname: OutriderScheduleFailing
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop}
            exp_annotations:
              summary: A recurring task of source shop cannot run.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/schedule-failing.md

  - interval: 1m
    input_series:
      - {series: 'outrider_canary_last_timestamp_seconds{source="shop",destination="orders"}', values: 0x120}
      - {series: 'outrider_canary_last_timestamp_seconds{source="healthy",destination="orders"}', values: 0+60x120}
      - {series: 'outrider_canary_interval_seconds{source="shop"}', values: 60x120}
      - {series: 'outrider_canary_interval_seconds{source="healthy"}', values: 60x120}
    alert_rule_test:
      - alertname: OutriderHeartbeatMissing
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: critical, source: shop, destination: orders}
            exp_annotations:
              summary: Heartbeat events do not reach orders.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/relay-down.md

  - interval: 1m
    input_series:
      - {series: 'outrider_failed_events{source="shop",destination="orders",event_type="Paid"}', values: 0x115 1x5}
      - {series: 'outrider_failed_events{source="healthy",destination="orders",event_type="Paid"}', values: 3x120}
    alert_rule_test:
      - alertname: OutriderEventsFailing
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop, destination: orders, event_type: Paid}
            exp_annotations:
              summary: More events of type Paid have become FAILED for orders.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/poison-message.md

  - interval: 1m
    input_series:
      - {series: 'outrider_oldest_failed_timestamp_seconds{source="shop",destination="orders"}', values: 1x120}
      - {series: 'outrider_oldest_failed_timestamp_seconds{source="healthy",destination="orders"}', values: 0x120}
    alert_rule_test:
      - alertname: OutriderFailedEventOld
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop, destination: orders}
            exp_annotations:
              summary: A FAILED event for orders is more than an hour old.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/poison-message.md

  - interval: 1m
    input_series:
      - {series: 'outrider_oldest_blocked_timestamp_seconds{source="shop",destination="orders"}', values: 1x120}
      - {series: 'outrider_oldest_blocked_timestamp_seconds{source="healthy",destination="orders"}', values: 0x120}
    alert_rule_test:
      - alertname: OutriderKeyBlocked
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop, destination: orders}
            exp_annotations:
              summary: An undelivered event is blocking its key for orders.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/key-blocked.md

  - interval: 1m
    input_series:
      - {series: 'outrider_publish_errors_total{source="shop",destination="orders",error_class="auth"}', values: _x117 1x3}
      - {series: 'outrider_publish_errors_total{source="healthy",destination="orders",error_class="auth"}', values: 5x120}
    alert_rule_test:
      - alertname: OutriderPermissionOrTargetMissing
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop, destination: orders}
            exp_annotations:
              summary: Destination orders denies access or lacks a target.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/missing-permission-or-topic.md

  - interval: 1m
    input_series:
      - {series: 'outrider_publish_errors_total{source="shop",destination="orders",error_class="invalid"}', values: 0+1x120}
      - {series: 'outrider_publish_errors_total{source="healthy",destination="orders",error_class="invalid"}', values: 5x120}
    alert_rule_test:
      - alertname: OutriderEventsInvalid
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop, destination: orders}
            exp_annotations:
              summary: Destination orders rejects events as invalid.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/wrong-schema.md

  - interval: 1m
    input_series:
      - {series: 'outrider_stuck_publishing_events{source="shop",destination="orders"}', values: 1x120}
      - {series: 'outrider_stuck_publishing_events{source="healthy",destination="orders"}', values: 0x118 1x2}
    alert_rule_test:
      - alertname: OutriderPublishingStuck
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: critical, source: shop, destination: orders}
            exp_annotations:
              summary: No relay is sending the claimed events for orders.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/stuck-publishing.md

  - interval: 1m
    input_series:
      - {series: 'outrider_oldest_publishing_timestamp_seconds{source="shop",destination="orders"}', values: 1x120}
      - {series: 'outrider_oldest_publishing_timestamp_seconds{source="healthy",destination="orders"}', values: 1+1x120}
    alert_rule_test:
      - alertname: OutriderPublishingOld
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop, destination: orders}
            exp_annotations:
              summary: The same event has been PUBLISHING to orders for minutes.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/stuck-publishing.md

  - interval: 1m
    input_series:
      - {series: 'outrider_sweep_found_total{source="shop"}', values: 0x100 1x20}
      - {series: 'outrider_sweep_found_total{source="healthy"}', values: 0x120}
    alert_rule_test:
      - alertname: OutriderEventsMissed
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: critical, source: shop}
            exp_annotations:
              summary: A consistency check found missed events in source shop.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/replay-range.md

  - interval: 1m
    input_series:
      - {series: 'outrider_lease_expired_total{source="shop",destination="orders"}', values: 0+1x120}
      - {series: 'outrider_lease_expired_total{source="healthy",destination="orders"}', values: 0x115 1x5}
    alert_rule_test:
      - alertname: OutriderLeasesLost
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop, destination: orders}
            exp_annotations:
              summary: Relays keep losing leases for orders, which causes duplicates.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/duplicates.md

  - interval: 1m
    input_series:
      - {series: 'outrider_bulk_operation_remaining{source="shop",verb="redrive"}', values: 500x120}
      - {series: 'outrider_bulk_operation_remaining{source="healthy",verb="redrive"}', values: 500-1x120}
    alert_rule_test:
      - alertname: OutriderOperationStalled
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop, verb: redrive}
            exp_annotations:
              summary: A redrive in source shop is paused, unapproved or not progressing.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/wrong-redrive.md

  - interval: 1m
    input_series:
      - {series: 'outrider_oldest_transaction_timestamp_seconds{source="shop"}', values: 1x120}
      - {series: 'outrider_oldest_transaction_timestamp_seconds{source="healthy"}', values: 0x120}
    alert_rule_test:
      - alertname: OutriderOldTransaction
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop}
            exp_annotations:
              summary: A long transaction prevents vacuum in source shop.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/old-transaction.md

  - interval: 1m
    input_series:
      - {series: 'outrider_clock_skew_seconds{source="shop"}', values: -30x120}
      - {series: 'outrider_clock_skew_seconds{source="healthy"}', values: 1x120}
    alert_rule_test:
      - alertname: OutriderClockSkew
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop}
            exp_annotations:
              summary: The clocks of a relay and source shop differ by more than 5 seconds.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/clock-skew.md

  - interval: 1m
    input_series:
      - {series: 'outrider_next_partition_timestamp_seconds{source="shop"}', values: 50000x120}
      - {series: 'outrider_next_partition_timestamp_seconds{source="healthy"}', values: 300000x120}
    alert_rule_test:
      - alertname: OutriderTimePartitionsRunningOut
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: critical, source: shop}
            exp_annotations:
              summary: The partitions of source shop end within a day.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/partition-missing.md

  - interval: 1m
    input_series:
      - {series: 'outrider_last_partition_ids{source="shop"}', values: -1x120}
      - {series: 'outrider_last_partition_ids{source="healthy"}', values: 5000x120}
    alert_rule_test:
      - alertname: OutriderIDPartitionMissing
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop}
            exp_annotations:
              summary: New partitions are not being created in source shop.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/partition-missing.md

  - interval: 1m
    input_series:
      - {series: 'outrider_cleanup_last_run_timestamp_seconds{source="shop",table="outbox_events"}', values: -90000x120}
      - {series: 'outrider_cleanup_last_run_timestamp_seconds{source="healthy",table="outbox_events"}', values: 1x120}
    alert_rule_test:
      - alertname: OutriderCleanupLate
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop, table: outbox_events}
            exp_annotations:
              summary: No cleanup of outbox_events has completed for a day.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/table-too-big.md

  - interval: 1m
    input_series:
      - {series: 'outrider_cleanup_failures_total{source="shop",table="outbox_events"}', values: 0x100 1x20}
      - {series: 'outrider_cleanup_failures_total{source="healthy",table="outbox_events"}', values: 1x120}
    alert_rule_test:
      - alertname: OutriderCleanupFailing
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop, table: outbox_events}
            exp_annotations:
              summary: A cleanup of outbox_events failed or could not start.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/table-too-big.md

  - interval: 1m
    input_series:
      - {series: 'outrider_archive_failing{source="shop",table="outbox_events"}', values: 1x120}
      - {series: 'outrider_archive_failing{source="healthy",table="outbox_events"}', values: 0x120}
    alert_rule_test:
      - alertname: OutriderArchiveFailing
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop, table: outbox_events}
            exp_annotations:
              summary: An archive of outbox_events could not be written or verified.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/archive-failing.md

  - interval: 1m
    input_series:
      - {series: 'outrider_collector_last_success_timestamp_seconds{source="shop"}', values: 0x120}
      - {series: 'outrider_collector_last_success_timestamp_seconds{source="healthy"}', values: 0+60x120}
    alert_rule_test:
      - alertname: OutriderMetricsStale
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop}
            exp_annotations:
              summary: The database metrics of source shop are stale, so other alerts cannot fire.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/metrics-stale.md

  - interval: 1m
    input_series:
      - {series: 'outrider_collector_errors_total{source="shop"}', values: 0+4x120}
      - {series: 'outrider_collector_errors_total{source="healthy"}', values: 0x117 1x3}
    alert_rule_test:
      - alertname: OutriderMetricsIncomplete
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, source: shop}
            exp_annotations:
              summary: Some database metrics of source shop cannot be collected.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/metrics-stale.md

  - interval: 1m
    input_series:
      - {series: 'outrider_capture_lost{source="shop"}', values: 1x10}
      - {series: 'outrider_capture_lost{source="healthy"}', values: 0x10}
    alert_rule_test:
      - alertname: OutriderCaptureLost
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, source: shop}
            exp_annotations:
              summary: Capture of source shop has stopped and needs a resync.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/capture-lost.md

  - interval: 1m
    input_series:
      - {series: 'outrider_capture_active{source="shop"}', values: 0x10}
      - {series: 'outrider_capture_active{source="healthy"}', values: 1x10}
      - {series: 'outrider_capture_active{source="lost"}', values: 0x10}
      - {series: 'outrider_capture_lost{source="lost"}', values: 1x10}
    alert_rule_test:
      - alertname: OutriderCaptureInactive
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, source: shop}
            exp_annotations:
              summary: The table of source shop is not being captured.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/capture-behind.md

  - interval: 1m
    input_series:
      - {series: 'outrider_capture_lag_seconds{source="shop"}', values: 90x10}
      - {series: 'outrider_capture_active{source="shop"}', values: 1x10}
      - {series: 'outrider_capture_lag_seconds{source="healthy"}', values: 2x10}
      - {series: 'outrider_capture_active{source="healthy"}', values: 1x10}
    alert_rule_test:
      - alertname: OutriderCaptureLag
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, source: shop}
            exp_annotations:
              summary: Capture of source shop is more than a minute behind.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/capture-behind.md

  - interval: 1m
    input_series:
      - {series: 'outrider_capture_retained_wal_bytes{source="shop"}', values: 6000000000x10}
      - {series: 'outrider_capture_retained_wal_bytes{source="limited"}', values: 600x10}
      - {series: 'outrider_capture_wal_headroom_bytes{source="limited"}', values: 400x10}
      - {series: 'outrider_capture_retained_wal_bytes{source="healthy"}', values: 100x10}
      - {series: 'outrider_capture_wal_headroom_bytes{source="healthy"}', values: 900x10}
    alert_rule_test:
      - alertname: OutriderCaptureRetainedWAL
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, source: shop}
            exp_annotations:
              summary: The replication slot of source shop retains too much WAL.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/capture-behind.md
          - exp_labels: {severity: warning, source: limited}
            exp_annotations:
              summary: The replication slot of source limited retains too much WAL.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/capture-behind.md

  - interval: 1m
    input_series:
      - {series: 'outrider_tls_files_invalid{owner="destination/orders"}', values: 1x10}
      - {series: 'outrider_tls_files_invalid{owner="healthy"}', values: 0x10}
    alert_rule_test:
      - alertname: OutriderCertificateFilesInvalid
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, owner: destination/orders}
            exp_annotations:
              summary: The certificate files of destination/orders are invalid, so a restart would fail.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/certificate.md

  - interval: 1m
    input_series:
      - {series: 'outrider_tls_certificate_start_timestamp_seconds{owner="admin"}', values: -7000000x10}
      - {series: 'outrider_tls_certificate_expiry_timestamp_seconds{owner="admin"}', values: 500000x10}
      - {series: 'outrider_tls_certificate_start_timestamp_seconds{owner="healthy"}', values: -30000000x10}
      - {series: 'outrider_tls_certificate_expiry_timestamp_seconds{owner="healthy"}', values: 900000x10}
      - {series: 'outrider_tls_certificate_start_timestamp_seconds{owner="short-lived"}', values: 0x10}
      - {series: 'outrider_tls_certificate_expiry_timestamp_seconds{owner="short-lived"}', values: 86400x10}
    alert_rule_test:
      - alertname: OutriderCertificateExpiring
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, owner: admin}
            exp_annotations:
              summary: The certificate of admin expires soon or has expired.
              runbook_url: https://github.com/outrider-dev/outrider/blob/main/docs/runbook/certificate.md
