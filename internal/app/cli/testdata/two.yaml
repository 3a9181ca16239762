sources:
  - name: shop
    postgres: {dsn: "postgres://app:s3cr3t@db/shop"}
  - name: stock
    sqlite: {path: stock.db}
destinations:
  - name: orders
    source: shop
    kafka: {brokers: ["k:9092"]}
    match: "aggregate_type:order"
    to: "{aggregate_type}-events"
  - name: audit
    source: stock
    log: {}
