sources: [{name: shop, sqlite: {path: shop.db}}]
destinations:
  - name: some
    kafka: {brokers: ["k:9092"]}
    match: "aggregate_type:order"
    routes:
      - {match: "type:Placed", to: placed}
      - {match: "type:Paid", to: "paid-{aggregate_type}"}
  - name: rest
    nats: {urls: ["nats://n:4222"]}
    routes:
      - {match: "type:Placed", to: shop.placed}
      - {to: shop.rest}
  - name: all
    log: {}
    routes: [{to: x}]
