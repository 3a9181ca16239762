listen: 127.0.0.1:0
metrics: {database_every: 1s, sample_every: 1s}
sources:
  - name: shop
    {{if eq .Engine "postgres"}}postgres{{else}}mysql{{end}}: {dsn: "{{.DSN}}", max_conns: 2}
    retention: {tasks: {done: 1h}, every: 1s}
destinations:
  - {name: first, from: earliest, to: "{{.Events}}/first", http: {allow: [127.0.0.1/32]}}
workers:
  {{- range .Types}}
  - {name: {{.}}, types: [{{.}}], url: "{{$.Tasks}}/first", http: {allow: [127.0.0.1/32]}, concurrency: 2, timeout: 5m}
  {{- end}}
