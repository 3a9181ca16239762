listen: "127.0.0.1:${PORT}"
log: {level: debug, format: json}
relay:
  max_bytes: 4MiB
  key_share: unlimited
  soft_timeout: none
sources:
  - name: shop
    postgres:
      dsn: {env: DSN}
      max_conns: 10
  - name: local
    sqlite: {path: local.db}
  - name: other
    mysql: {dsn: "mariadb://app:pw@db:3306/shop?tls=true"}
destinations:
  - name: kafka
    source: shop
    kafka:
      brokers: ["k1:9092", "k2:9092"]
      compression: zstd
      tls: {}
      sasl:
        mechanism: SCRAM-SHA-512
        user: outrider
        password: {file: password.txt}
    match: "type:Order*"
    routes:
      - {match: "type:OrderPlaced", to: placed}
      - {to: "{aggregate_type}-events"}
  - name: nats
    source: shop
    nats: {urls: ["nats://n:4222"]}
    to: "${TOPIC}.{type|dot}"
    from: earliest
    order: skip
    retry: {immediate: 0, max_attempts: unlimited}
  - name: stdout
    source: local
    log:
  - name: more
    source: other
    log:
