listen: 127.0.0.1:9477 # metrics
sources:
  - name: websites
    mysql: {dsn: {env: OUTRIDER_DB}}
    table:
      name: website_category_classification_outbox
      order: [created_at]
      # claim_order: [created_at] # without it, retries wait until no new task does
      aggregate_id: website_id
      status: {publishing: PROCESSING, published: COMPLETED, failed: FAILED, discarded: COMPLETED} # the enum has no fifth value
      attempts: attempt_count
      attempts_count: claims
      claimed_at: attempted_at
      stuck_after: 5m # a task of a crashed process runs again after this time
      error: last_error_message
      created_at: created_at
      version: version
    retention:
      tasks: {done: 30d}
workers:
  - name: classify
    url: ${TASK_URL:-http://127.0.0.1:8080/outrider/tasks}
    http: {allow: [127.0.0.1/32], secrets: [{env: WEBHOOK_SECRET}]}
    every: 1s # the pause after each task, in each instance
    rate: 30/m # across all instances
    concurrency: 1
    retry_delay: 10m
    max_attempts: 5
    sla: {max_age: 1h}
relay:
  soft_timeout: 5m # the wait for running tasks at a shutdown
