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
    shared_concurrency: 4
    cost: {rate: 1000/s, estimate: 1}
    types:
      - {name: OrderPlaced, priority: 1, timeout: 1m, cost: {estimate: 2}}
      {{- if .Corrected}}
      - OrderShipped
      {{- end}}
