sources:
  - name: websites
    mysql:
      dsn: {env: OUTRIDER_DB}
    retention: {tasks: {done: 7d}}

workers:
  - name: classify
    url: http://127.0.0.1:${PORT:-8080}/outrider/tasks
    http:
      allow: [127.0.0.1/32]
      secrets: [{env: WEBHOOK_SECRET}]
    every: ${EVERY:-1s} # replaces @Scheduled(fixedDelay = 1000)
    timeout: 5m # replaces the scheduler's processing timeout; must exceed the longest run of the handler
    retry_delay: ${RETRY_DELAY:-10m}
    max_attempts: ${MAX_ATTEMPTS:-5}
