listen: 127.0.0.1:9477 # metrics and health checks
admin:
  listen: 127.0.0.1:9478 # the console and the API
sources:
  - name: adopted
    postgres:
      dsn: {env: OUTRIDER_DB}
    table:
      name: outbox_events
      order: [created_at, id] # id decides between equal times
      aggregate_type: aggregate_type
      aggregate_id: aggregate_id
      type: event_type
      key: event_key
      payload: payload
      created_at: created_at
      published_at: published_at
      zone: ${SHOP_ZONE:-UTC} # that of the applications' sessions: the columns have none
      status: {publishing: PUBLISHING, failed: FAILED, discarded: DISCARDED}
      attempts: retry_count
      error: last_error
      claimed_by: locked_by
      claimed_at: locked_at
      stuck_after: 5m
    operations:
      approval: {above: 100, verbs: [discard, replay]}
    retention:
      published: 14d
      discarded: 30d
      archive: {dir: "${ARCHIVE_DIR:-/var/lib/outrider/archive}"}
      blackouts:
        - {days: [mon-fri], from: "09:00", to: "18:00", zone: Asia/Seoul}
destinations:
  - name: events
    kafka:
      brokers: ["${KAFKA_BROKER:-127.0.0.1:9092}"]
    to: shop-events
    sla:
      max_age: 5m
      event_types:
        - {type: PaymentCaptured, max_age: 30s}
