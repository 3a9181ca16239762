listen: 0.0.0.0:9477
sources:
  - name: shop
    postgress: {dsn: "postgres://app:s3cr3t@db/shop"}
destinations:
  - name: orders
    kafka: {broker: ["k:9092"]}
