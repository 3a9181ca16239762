listen: 127.0.0.1:0
relay: {lease_ttl: {{.LeaseTTL}}, soft_timeout: 1s, settle_timeout: 1s}
sources:
  - name: shop
    {{if eq .Engine "postgres"}}postgres{{else}}mysql{{end}}: {dsn: "{{.DSN}}", busy_poll: 20ms, idle_poll: {{if .SlowPolls}}1s{{else}}50ms{{end}}}
    {{- if eq .Kind "capture"}}
    capture: trigger
    {{- end}}
    {{- if eq .Table "orders"}}
    table:
      name: orders
      event_id: event_id
      aggregate_id: aggregate_id
      key: event_key
      type: event_type
      payload: payload
      created_at: created_at
      zone: UTC
      {{- if ne .Kind "capture"}}
      status: {column: status}
      {{- end}}
    {{- end}}
    {{- if .Retention}}
    retention:
      {{if eq .Kind "tasks"}}tasks: {done: 1s}{{else}}published: 1s{{end}}
      every: 1s
      lease_ttl: {{.LeaseTTL}}
      busy_percent: 100
      max_latency: unlimited
      max_replication_lag: unlimited
      archive: {dir: archive}
    {{- end}}
{{- if eq .Kind "tasks"}}
workers:
  - {name: first, url: "{{.Receiver}}/first", http: {allow: [127.0.0.1/32]}, concurrency: 4, timeout: {{.LeaseTTL}}, retry_delay: 100ms, max_attempts: 100}
{{- else}}
destinations:
  {{- range .Destinations}}
  - {name: {{.}}, from: earliest, to: "{{$.Receiver}}/{{.}}", http: {allow: [127.0.0.1/32]}}
  {{- end}}
{{- end}}
