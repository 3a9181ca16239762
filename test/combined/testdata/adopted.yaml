{{template "process" .}}
sources:
{{- template "source" .}}
{{- template "schemas" .}}
    table:
      name: shop_outbox
      aggregate_type: aggregate_type
      aggregate_id: aggregate_id
      key: event_key
      type: event_type
      payload: payload
      topic: {sql: "{{.TopicSQL}}"}
      created_at: created_at
      zone: UTC
      published_at: published_at
      claimed_at: claimed_at
      {{- if eq .Dialect "mysql"}}
      timestamp_zone: {zone: Asia/Seoul, columns: [claimed_at, published_at]}
      on_update_zone: "+09:00"
      {{- end}}
      where: "approved and attempts < 100"
      outside_where: delete
      expires_at: expires_at
      min_age: 10ms
      on_delivery: {saga: STARTED, handled: {sql: "handled + cast(step as {{if eq .Dialect "mysql"}}signed{{else}}integer{{end}})"}}
      attempts: attempts
      error: last_error
      status: {publishing: SENDING, failed: FAILED, discarded: DROPPED}
    retention:
      published: 1s
      discarded: 1s
{{- template "cleanup" .}}
destinations:
{{- template "webhook" .}}
