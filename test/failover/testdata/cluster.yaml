listen: "off"
relay: {lease_ttl: 3s, soft_timeout: 1s}
sources:
  - name: shop
    mysql: {dsn: "mysql://outrider:never-in-a-log@{{.Address}}/{{.Database}}", busy_poll: 50ms, idle_poll: 200ms}
    {{- if eq .Database "orders"}}
    table:
      name: order_outbox
      event_id: event_id
      aggregate_type: aggregate_type
      aggregate_id: aggregate_id
      type: event_type
      payload: payload
      created_at: created_at
      published_at: published_at
      status: {failed: FAILED}
      attempts: retry_count
      next_attempt: next_retry_at
    {{- else if eq .Database "websites"}}
    table:
      name: website_category_classification_outbox
      order: [created_at]
      aggregate_id: website_id
      payload: payload
      status: {publishing: PROCESSING, published: COMPLETED, failed: FAILED}
      attempts: attempt_count
      attempts_count: claims
      claimed_at: attempted_at
      stuck_after: 10s
      error: last_error_message
      created_at: created_at
      version: version
    {{- else if eq .Database "operations"}}
    retention: {published: 1s, every: 1s, lease_ttl: 3s, busy_percent: 100, max_latency: unlimited, max_replication_lag: unlimited}
    {{- end}}
{{- if eq .Database "events" "orders" "operations"}}
destinations:
  - {name: first, from: earliest, to: "{{.Receiver}}", http: {allow: [127.0.0.1/32]}}
{{- else}}
workers:
  - name: first
    url: "{{.Receiver}}"
    http: {allow: [127.0.0.1/32]}
    concurrency: 8
    timeout: 5s
    retry_delay: 100ms
    max_attempts: 100
    {{- if eq .Database "limits"}}
    cost: {rate: 20/s, estimate: 1}
    types:
      - {name: Free, cost: {estimate: 0}}
      - {name: Shared, cost: {estimate: 0}, shared_concurrency: 10}
      - {name: Grouped, cost: {estimate: 0}, group_concurrency: 1}
      - {name: Rated, cost: {estimate: 0}, rate: 20/s}
      - {name: GroupRated, cost: {estimate: 0}, group_rate: 20/s}
      - {name: Costly}
    {{- end}}
{{- end}}
