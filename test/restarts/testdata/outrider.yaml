relay: {soft_timeout: {{if .Hasty}}300ms{{else}}1h{{end}}}
{{- if not .Embedded}}
listen: "off"
sources:
  - name: main
    {{.Dialect}}: {dsn: "{{.DSN}}"}
{{- end}}
workers:
  - name: tasks
    url: {{.URL}}
    http: {allow: [127.0.0.1/32]}
    concurrency: {{if .Backlog}}14
    prefetch: 8{{else}}8{{end}}
    timeout: 1h
    retry_delay: 1h
    {{if .SharedRate}}rate: 150/s{{end}}
    types:
      - {name: Sync, group_concurrency: 1}
      - {name: Mail}
      - {name: Metered, group_concurrency: 1, rate: 1/h}
{{- if .Backlog}}
      - {name: Bulk, concurrency: 2}
      - {name: Paced, group_concurrency: 1, rate: 20/s}
{{- end}}
