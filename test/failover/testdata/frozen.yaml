listen: 127.0.0.1:0
relay: {lease_ttl: {{.LeaseTTL}}, grace: {{.Grace}}, soft_timeout: 1s, due_poll: 200ms}
sources:
  - name: shop
    {{if eq .Engine "postgres"}}postgres{{else}}mysql{{end}}: {dsn: "{{.DSN}}", busy_poll: 50ms, idle_poll: 100ms}
    {{- if eq .Table "orders"}}
    table:
      name: orders
      event_id: event_id
      type: event_type
      payload: payload
      created_at: created_at
      zone: UTC
      attempts: attempts
      {{- if eq .Kind "adopted-tasks"}}
      status: {publishing: RUNNING, failed: FAILED}
      claimed_by: claimed_by
      claimed_at: claimed_at
      stuck_after: 2s
      {{- else}}
      key: event_key
      status: {failed: FAILED}
      {{- end}}
    {{- end}}
    {{- if eq .Work "cleanup"}}
    retention:
      {{if .HasWorker}}tasks: {done: 1s}{{else}}published: 1s{{end}}
      every: 1s
      lease_ttl: 2s
      busy_percent: 100
      max_latency: unlimited
      max_replication_lag: unlimited
    {{- else if eq .Work "redrive"}}
    operations: {lease_ttl: 2s, max_replays: unlimited}
    {{- end}}
{{- if .HasWorker}}
workers:
  - name: first
    url: "{{.Receiver}}"
    http: {allow: [127.0.0.1/32]}
    concurrency: 4
    retry_delay: 100ms
    max_attempts: 100
    {{- if and (eq .Kind "tasks") (ne .Work "unlisted")}}
    cost: {rate: 100/s, estimate: 1}
    types:
      - {name: Placed, cost: {estimate: 0}}
      - {name: Rated, cost: {estimate: 0}, rate: 100/s}
      - {name: Grouped, cost: {estimate: 0}, group_concurrency: 1, group_rate: 100/s}
      - {name: Costly, shared_concurrency: 1}
    {{- end}}
    {{- if eq .Work "schedule"}}
    schedules: [{type: Placed, every: 1s, payload: "0"}]
    {{- end}}
{{- else}}
destinations:
  - {name: first, from: earliest, to: "{{.Receiver}}", http: {allow: [127.0.0.1/32]}}
{{- end}}
