sources:
  - name: websites
    mysql:
      dsn: {env: OUTRIDER_DB}
    table:
      name: website_category_classification_outbox
      order: [created_at]
      aggregate_type: =website
      aggregate_id: website_id
      type: =Classify
      created_at: created_at
      status: {publishing: PROCESSING, published: COMPLETED, failed: FAILED}
      attempts: attempt_count
      attempts_count: claims
      error: last_error_message
      claimed_at: attempted_at
      stuck_after: ${STUCK_AFTER:-5m}
      version: version

workers:
  - name: classify
    url: http://127.0.0.1:${PORT:-8080}/tasks/classify
    http:
      allow: [127.0.0.1/32]
      secrets: [{env: WEBHOOK_SECRET}]
    every: ${EVERY:-1s} # replaces @Scheduled(fixedDelay = 1000)
    retry_delay: ${RETRY_DELAY:-10m}
    max_attempts: ${MAX_ATTEMPTS:-5}
