# PostgreSQL, Kafka, a relay and the console. See README.md.
# The credentials are public, so use this only on your own computer.
name: outrider-quickstart

x-outrider: &outrider
  build: {context: ../.., dockerfile: deploy/Dockerfile}
  environment:
    OUTRIDER_CONFIG: /etc/outrider/outrider.yaml
    DATABASE_URL: postgres://shop:shop@postgres:5432/shop?sslmode=disable
    KAFKA_BROKERS: kafka:19092
  volumes: ["./outrider.yaml:/etc/outrider/outrider.yaml:ro"]
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]

services:
  postgres:
    image: postgres:17
    environment: {POSTGRES_USER: shop, POSTGRES_PASSWORD: shop, POSTGRES_DB: shop}
    ports: ["127.0.0.1:${POSTGRES_PORT:-5432}:5432"]
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, shop]
      interval: 2s
      retries: 60

  kafka:
    image: apache/kafka:4.1.1
    environment:
      KAFKA_NODE_ID: "1"
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
      KAFKA_LISTENERS: INTERNAL://:19092,HOST://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka:19092,HOST://127.0.0.1:${KAFKA_PORT:-9092}
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: "1"
    ports: ["127.0.0.1:${KAFKA_PORT:-9092}:9092"]
    healthcheck:
      test: [CMD, bash, -c, "exec 3<>/dev/tcp/127.0.0.1/19092"]
      interval: 2s
      retries: 60

  topic:
    image: apache/kafka:4.1.1
    command: /opt/kafka/bin/kafka-topics.sh --bootstrap-server kafka:19092 --create --if-not-exists --topic order-events --partitions 3
    depends_on:
      kafka: {condition: service_healthy}

  migrate:
    <<: *outrider
    command: [migrate, up]
    depends_on:
      postgres: {condition: service_healthy}

  relay:
    <<: *outrider
    command: [run]
    ports: ["127.0.0.1:${CONSOLE_PORT:-9478}:9478"]
    restart: unless-stopped
    stop_grace_period: 40s
    depends_on:
      migrate: {condition: service_completed_successfully}
      topic: {condition: service_completed_successfully}
