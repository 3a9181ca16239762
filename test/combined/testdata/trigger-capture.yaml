{{template "process" .}}
sources:
{{- template "source" .}}
{{- template "schemas" .}}
    capture: trigger
    capture_options: {start: snapshot}
    table:
      name: shop_outbox
      aggregate_type: aggregate_type
      aggregate_id: aggregate_id
      key: event_key
      type: event_type
      payload: payload
      created_at: created_at
      zone: UTC
    heartbeat: {every: 1h}
    retention:
      published: 1s
      discarded: 1s
{{- template "cleanup" .}}
destinations:
{{- template "webhook" .}}
{{- if .Has "file"}}
  - {name: file, log: {file: events.jsonl}}
{{- end}}
