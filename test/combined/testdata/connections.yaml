listen: 127.0.0.1:{{.MetricsPort}}
log: {level: info, format: json}
relay: {soft_timeout: 5s{{with .LeaseTTL}}, lease_ttl: {{.}}{{end}}{{if .OnlyWatch}}, safety_poll: 1h, due_poll: 1h{{end}}}
admin:
  listen: 127.0.0.1:{{.AdminPort}}
  prefix: /outbox
  tls: {cert_file: {{.CertFile}}, key_file: {{.KeyFile}}}
  tokens:
  {{- range $role, $hash := .TokenHashes}}
    - {name: {{$role}}, role: {{$role}}, hash: "{{$hash}}"}
  {{- end}}
sources:
  - name: shop
    {{.Dialect}}:
      dsn: "{{.DSN}}"
      {{- if .MaxConns}}
      max_conns: {{.MaxConns}}
      {{- end}}
      {{- if .StreamLayout}}
      layout: stream
      {{- end}}
    {{- if eq .Kind "adopted"}}
    table:
      name: shop_outbox
      aggregate_type: aggregate_type
      aggregate_id: aggregate_id
      key: event_key
      type: event_type
      payload: payload
      created_at: created_at
      zone: UTC
      published_at: published_at
      error: last_error
      status: {failed: FAILED, discarded: DROPPED}
    {{- end}}
    operations: {max_failure_percent: 100}
    retention:
      published: 1s
      {{- if eq .Kind "native"}}
      tasks: {done: 1s}
      {{- end}}
      archive: {table: true}
      every: {{if .MaxConns}}1s{{else}}1h{{end}}
      batch_size: 100
      busy_percent: 100
      max_latency: unlimited
      max_replication_lag: unlimited
{{- if eq .Kind "native"}}
workers:
  - name: mail
    url: {{.Receiver}}/tasks
    http: {allow: [127.0.0.1/32], secrets: [{file: signing-key}]}
    concurrency: 20
{{- end}}
destinations:
  - name: orders
    from: earliest
    to: "{{.Receiver}}/events"
    http: {allow: [127.0.0.1/32], secrets: [{file: signing-key}]}
    retry: {immediate: 0, max_attempts: 1}
    breaker: {unknowns: 1000}
