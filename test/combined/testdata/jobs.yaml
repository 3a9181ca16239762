{{/* An adopted table of tasks without next_attempt. */}}
{{template "process" .}}
sources:
{{- template "source" .}}
    table:
      name: shop_outbox
      aggregate_id: aggregate_id
      type: event_type
      payload: payload
      created_at: created_at
      zone: UTC
      published_at: published_at
      claimed_at: claimed_at
      attempts: attempts
      error: last_error
      status: {publishing: PUBLISHING, failed: FAILED, discarded: DROPPED}
workers:
  - name: orders
{{- template "worker" .}}
