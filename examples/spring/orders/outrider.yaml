sources:
  - name: shop
    postgres:
      dsn: {env: OUTRIDER_DB}
    retention: {published: 7d, inbox: 30d}

destinations:
  - name: orders
    kafka:
      brokers: ["${KAFKA_BROKER:-127.0.0.1:9092}"]
    to: "${TOPIC:-order-events}"
    from: earliest
    retry: {immediate: 3, base: 1s, cap: 5m, max_attempts: 10}
