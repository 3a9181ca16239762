sources:
  - name: shop
    postgres: {dsn: "postgres://app:s3cr3t@db/shop"}
  - name: stock
    sqlite: {path: stock.db}
destinations:
  - name: orders
    source: shop
    log: {}
    match: "aggregate_type:order"
  - name: tenants
    source: shop
    log: {}
    match: "header.tenant:acme"
  - name: strangers
    source: shop
    log: {}
    match: "!header.tenant:acme"
  - name: all
    source: shop
    log: {}
  - name: elsewhere
    source: stock
    log: {}
    match: "aggregate_type:order"
