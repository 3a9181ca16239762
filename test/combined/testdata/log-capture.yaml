{{template "process" .}}
sources:
{{- template "source" .}}
{{- template "schemas" .}}
    capture: log
    capture_options: {start: snapshot, message_prefixes: [outbox]}
    table:
      name: shop_outbox
      aggregate_type: aggregate_type
      aggregate_id: aggregate_id
      key: event_key
      type: event_type
      payload: payload
      created_at: created_at
      zone: UTC
      header_columns: [kind=event_type]
    heartbeat: {every: 1h}
    retention:
      published: 1s
      discarded: 1s
{{- template "cleanup" .}}
destinations:
{{- template "webhook" .}}
  - name: debezium
    match: "aggregate_type:order"
    to: {{.Name}}
    kafka:
      brokers: ["{{.Brokers.Kafka}}"]
      create_topics: {partitions: 1}
      debezium:
        key: {type: string}
        payload: {type: json}
        expand: {keep_nulls: true}
        fields: [{from: kind, place: envelope}]
