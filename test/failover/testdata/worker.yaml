listen: "off"
sources:
  - name: shop
    {{if eq .Engine "postgres"}}postgres{{else}}mysql{{end}}: {dsn: "{{.DSN}}", busy_poll: {{.IdlePoll}}, idle_poll: {{.IdlePoll}}}
    {{- if eq .Table "orders"}}
    table:
      name: orders
      event_id: event_id
      type: event_type
      payload: payload
      attempts: attempts
      claimed_at: claimed_at
      zone: UTC
      status: {publishing: RUNNING, failed: FAILED}
    {{- end}}
workers:
  - {name: first, url: "{{.Receiver}}/first", http: {allow: [127.0.0.1/32]}{{with .Poll}}, poll: {{.}}{{end}}}
