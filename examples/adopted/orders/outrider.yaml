listen: 127.0.0.1:9477 # metrics
sources:
  - name: adopted
    postgres: # or mysql
      dsn: {env: OUTRIDER_DB}
    table:
      name: order_outbox
      event_id: event_id # the header id, by which consumers drop duplicates
      aggregate_type: aggregate_type
      aggregate_id: aggregate_id # also the key: an order's events stay in order
      type: event_type
      payload: payload
      created_at: created_at
      published_at: published_at
      status: {failed: FAILED, discarded: DISCARDED} # and PENDING, PUBLISHED
      attempts: retry_count
      next_attempt: next_retry_at
    retention:
      published: 7d
destinations:
  - name: events
    kafka:
      brokers: ["${KAFKA_BROKER:-127.0.0.1:9092}"]
    to: order-events
    retry: {immediate: 3, base: 1s, cap: 5m, max_attempts: 10}
    sla: {max_age: 2m}
