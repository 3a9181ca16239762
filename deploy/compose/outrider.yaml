listen: "off"
admin:
  listen: 0.0.0.0:9478
  hosts: [relay]
  tokens:
    # The token is "quickstart". Generate a secret one with: outrider access token NAME
    - {name: quickstart, role: admin, hash: "sha256:ed4f0b24c45258342c1851760d29b3f5eafedafde021ae3bad6af8aa7466ae3e"}
sources:
  - name: shop
    postgres: {dsn: {env: DATABASE_URL}}
    retention: {published: 7d}
destinations:
  - name: orders
    kafka: {brokers: "${KAFKA_BROKERS}"}
    to: order-events
