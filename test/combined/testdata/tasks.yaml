{{template "process" .}}
sources:
{{- template "source" .}}
    retention:
      tasks: {done: 1s, discarded: 1s}
{{- template "cleanup" .}}
workers:
  - name: orders
{{- template "worker" .}}
    schedules: [{name: recurring, type: OrderPlaced, every: 3650d}]
    types:
      - {name: OrderPlaced, priority: 1, timeout: 1m}
      {{- if .Corrected}}
      - OrderShipped
      {{- end}}
