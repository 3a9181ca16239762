listen: 127.0.0.1:0
relay: {lease_ttl: 15s} # the default, which determines the writes
sources:
{{- range .Sources}}
  - name: {{.}}
    {{$.Dialect}}:
      {{if eq $.Dialect "sqlite"}}path{{else}}dsn{{end}}: "{{$.DSN}}"
      {{if $.Schemas}}schema: {{.}}{{end}}
      {{with $.Layout}}layout: {{.}}{{end}}
      {{with $.IdlePoll}}idle_poll: {{.}}{{end}}
    {{with $.Capture}}capture: {{.}}{{end}}
    {{- if $.Table}}
    table:
      name: {{$.Table}}
      aggregate_id: aggregate_id
      created_at: created_at
      {{if ne $.Table "websites"}}type: kind{{end}}
      {{if $.Events}}payload: payload{{end}}
      {{- if not $.Capture}}
      order: [created_at, id]
      status: {publishing: PROCESSING, published: COMPLETED, failed: FAILED}
      attempts: attempts
      claimed_at: claimed_at
      error: last_error
      {{if not $.Events}}attempts_count: claims{{end}}
      {{- end}}
    {{- end}}
    {{- if not $.Schemas}}
    retention:
      {{if $.Events}}published: 7d{{end}}
      {{if $.Types}}tasks: {done: 7d}{{end}}
    {{- end}}
{{- end}}
{{- if .Events}}
destinations:
{{- range .Sources}}
  - name: {{.}}
    source: {{.}}
    from: earliest
    to: {{$.Receiver}}/event
    http: {allow: [127.0.0.1/32], secrets: [{env: SECRET}]}
{{- end}}
{{- end}}
{{- if .Types}}
workers:
  - name: worker
    url: {{.Receiver}}/task
    http: {allow: [127.0.0.1/32], secrets: [{env: SECRET}]}
    {{- if eq .Table "websites"}}
    every: 1s
    retry_delay: 10m
    {{- else}}
    types: [{{range .Types}}type{{.}}, {{end}}]
    {{- end}}
{{- end}}
