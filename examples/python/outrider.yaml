sources:
  - name: shop
    postgres:
      dsn: {env: OUTRIDER_DB}
    retention: {published: 14d, tasks: {done: 7d}, inbox: 30d}

destinations:
  - name: billing
    to: http://127.0.0.1:${PORT:-8080}/events
    http:
      allow: [127.0.0.1/32]
      secrets: [{env: WEBHOOK_SECRET}]
      max_per_host: 4

relay:
  soft_timeout: 5m # a deployment repeats the tasks that take longer

workers:
  - name: receipts
    url: http://127.0.0.1:${PORT:-8080}/tasks
    types: [WriteReceipt]
    concurrency: 4
    retry_delay: 5s
    http:
      allow: [127.0.0.1/32]
      secrets: [{env: WEBHOOK_SECRET}]
