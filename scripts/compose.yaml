# The servers of scripts/servers for those who have Docker and no Debian, on fixed ports:
#
#   scripts/certs .servers/certs
#   docker compose -f scripts/compose.yaml up --detach --wait
#   export OUTRIDER_TEST_POSTGRES='postgres://postgres@127.0.0.1:25432/outrider?sslmode=disable'
#   export OUTRIDER_TEST_POSTGRES_POOLER='postgres://postgres@127.0.0.1:26432/outrider?sslmode=disable'
#   export OUTRIDER_TEST_MYSQL=mysql://root@127.0.0.1:23306/
#   export OUTRIDER_TEST_MYSQL_CERTS=$PWD/.servers/certs
#   export OUTRIDER_TEST_MARIADB=mysql://root@127.0.0.1:23307/
#   export OUTRIDER_TEST_KAFKA=127.0.0.1:29092
#   export OUTRIDER_TEST_KAFKA_SASL=kafka://outrider:outrider-secret@127.0.0.1:29093
#   export OUTRIDER_TEST_KAFKA_TLS=kafka://outrider:outrider-secret@127.0.0.1:29094?ca=$PWD/scripts/kafka/tls.pem
#   export OUTRIDER_TEST_NATS=nats://127.0.0.1:24222
#   export OUTRIDER_TEST_RABBITMQ=amqp://guest:guest@127.0.0.1:25672/
#   export OUTRIDER_TEST_REDIS=127.0.0.1:26379
#   export OUTRIDER_TEST_S3=http://outrider:outrider-secret@127.0.0.1:28333
#   export OUTRIDER_TEST_SQS=http://127.0.0.1:29324
#   export OUTRIDER_TEST_SNS=http://127.0.0.1:25000
#   make test       # needs only postgres, mysql and kafka
#   make test-env   # all Go tests
name: outrider-tests

services:
  postgres:
    image: postgres:15
    command:
      - postgres
      - -cmax_connections=600
      - -cwal_level=logical
      - -cmax_wal_senders=20
      - -cmax_replication_slots=20
      - -cmax_prepared_transactions=50
      - -cshared_preload_libraries=pg_stat_statements
    environment:
      POSTGRES_DB: outrider
      POSTGRES_HOST_AUTH_METHOD: trust
    ports: ["127.0.0.1:25432:5432"]
    healthcheck:
      # By TCP: the server that runs the image's first set-up listens on its socket only.
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres]
      interval: 1s
      retries: 60

  pgbouncer:
    build:
      dockerfile_inline: |
        FROM debian:12-slim
        RUN apt-get update && apt-get install -y --no-install-recommends pgbouncer
        RUN printf '%s\n' '[databases]' '* = host=postgres port=5432' \
            '[pgbouncer]' 'listen_addr = 0.0.0.0' 'listen_port = 6432' 'unix_socket_dir =' \
            'pool_mode = transaction' 'default_pool_size = 10' 'max_client_conn = 500' \
            'auth_type = trust' 'auth_file = /etc/pgbouncer/users' 'auth_user = postgres' \
            'admin_users = postgres' 'ignore_startup_parameters = extra_float_digits' \
            > /etc/pgbouncer/outrider.ini && echo '"postgres" ""' > /etc/pgbouncer/users
        USER postgres
        CMD ["pgbouncer", "/etc/pgbouncer/outrider.ini"]
    depends_on:
      postgres: {condition: service_healthy}
    ports: ["127.0.0.1:26432:6432"]
    healthcheck:
      # The image has no client; that somebody listens has to do.
      test: [CMD, bash, -c, "exec 3<>/dev/tcp/127.0.0.1/6432"]
      interval: 1s
      retries: 60

  mysql:
    image: mysql:8.0
    command:
      - --skip-name-resolve
      - --max-connections=800
      - --innodb-buffer-pool-size=256M
      - --performance-schema=ON
      - --mysqlx=OFF
      - --default-authentication-plugin=mysql_native_password
      - --ssl-ca=/certs/ca.pem
      - --ssl-cert=/certs/server.pem
      - --ssl-key=/certs/server-key.pem
    volumes: ["../.servers/certs:/certs:ro"]
    environment:
      MYSQL_ALLOW_EMPTY_PASSWORD: "yes"
    ports: ["127.0.0.1:23306:3306"]
    healthcheck:
      # By TCP, as with PostgreSQL.
      test: [CMD, mysqladmin, ping, --host=127.0.0.1, --silent]
      interval: 1s
      retries: 60

  mariadb:
    image: mariadb:10.11
    command:
      - --skip-name-resolve
      - --max-connections=800
      - --innodb-buffer-pool-size=256M
      - --performance-schema=ON
      - --server-id=1
      - --log-bin=binlog
      - --binlog-format=ROW
      - --ssl-ca=/certs/ca.pem
      - --ssl-cert=/certs/server.pem
      - --ssl-key=/certs/server-key.pem
    volumes: ["../.servers/certs:/certs:ro"]
    environment:
      MARIADB_ALLOW_EMPTY_ROOT_PASSWORD: "yes"
    ports: ["127.0.0.1:23307:3306"]
    healthcheck:
      test: [CMD, mariadb-admin, ping, --host=127.0.0.1, --silent]
      interval: 1s
      retries: 60

  kafka:
    image: apache/kafka:4.1.1
    environment:
      CLUSTER_ID: b3V0cmlkZXItdGVzdHMwMA
      KAFKA_HEAP_OPTS: -Xms128m -Xmx512m
      # The image insists on this one when there is a SASL listener; its value does not matter.
      KAFKA_OPTS: -Xshare:auto
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_NODE_ID: "1"
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:19091
      KAFKA_LISTENERS: PLAINTEXT://:29092,SASL_PLAINTEXT://:29093,SECURE://:29094,CONTROLLER://:19091
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://127.0.0.1:29092,SASL_PLAINTEXT://127.0.0.1:29093,SECURE://127.0.0.1:29094
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,SECURE:SASL_SSL,CONTROLLER:PLAINTEXT
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
      KAFKA_SASL_ENABLED_MECHANISMS: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER
      KAFKA_LISTENER_NAME_SASL__PLAINTEXT_OAUTHBEARER_SASL_JAAS_CONFIG: >-
        org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker";
      KAFKA_LISTENER_NAME_SASL__PLAINTEXT_OAUTHBEARER_CONNECTIONS_MAX_REAUTH_MS: 60000
      KAFKA_LISTENER_NAME_SASL__PLAINTEXT_PLAIN_SASL_JAAS_CONFIG: >-
        org.apache.kafka.common.security.plain.PlainLoginModule required user_outrider="outrider-secret";
      KAFKA_LISTENER_NAME_SASL__PLAINTEXT_SCRAM___SHA___256_SASL_JAAS_CONFIG: >-
        org.apache.kafka.common.security.scram.ScramLoginModule required;
      KAFKA_LISTENER_NAME_SASL__PLAINTEXT_SCRAM___SHA___512_SASL_JAAS_CONFIG: >-
        org.apache.kafka.common.security.scram.ScramLoginModule required;
      KAFKA_LISTENER_NAME_SECURE_SCRAM___SHA___256_SASL_JAAS_CONFIG: >-
        org.apache.kafka.common.security.scram.ScramLoginModule required;
      KAFKA_LISTENER_NAME_SECURE_SASL_ENABLED_MECHANISMS: SCRAM-SHA-256
      KAFKA_LISTENER_NAME_SECURE_SSL_KEYSTORE_TYPE: PEM
      KAFKA_LISTENER_NAME_SECURE_SSL_KEYSTORE_LOCATION: /etc/kafka/tls.pem
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
      KAFKA_DEFAULT_REPLICATION_FACTOR: "1"
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: "1"
      KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS: "4"
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: "1"
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: "1"
      KAFKA_TRANSACTION_STATE_LOG_NUM_PARTITIONS: "4"
      KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR: "1"
      KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR: "1"
      KAFKA_SHARE_COORDINATOR_STATE_TOPIC_NUM_PARTITIONS: "4"
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: "0"
      KAFKA_LOG_CLEANER_DEDUPE_BUFFER_SIZE: "16777216"
      KAFKA_BROKER_HEARTBEAT_INTERVAL_MS: "500"
      KAFKA_BROKER_SESSION_TIMEOUT_MS: "5000"
    ports: ["127.0.0.1:29092:29092", "127.0.0.1:29093:29093", "127.0.0.1:29094:29094"]
    volumes: ["./kafka/tls.pem:/etc/kafka/tls.pem:ro"]
    healthcheck:
      # SCRAM users live in the cluster, so the first answer of the broker also makes them.
      test:
        - CMD-SHELL
        - >-
          test -e /tmp/ready || { /opt/kafka/bin/kafka-configs.sh --bootstrap-server 127.0.0.1:29092 --alter
          --entity-type users --entity-name outrider
          --add-config 'SCRAM-SHA-256=[password=outrider-secret],SCRAM-SHA-512=[password=outrider-secret]'
          && touch /tmp/ready; }
      interval: 2s
      timeout: 20s
      retries: 30

  nats:
    image: nats:2-alpine
    command: [--jetstream, --store_dir=/data, --http_port=8222]
    ports: ["127.0.0.1:24222:4222"]
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:8222/healthz"]
      interval: 1s
      retries: 30

  rabbitmq:
    image: rabbitmq:3.13-alpine
    environment:
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: -rabbit max_message_size 2097152 loopback_users []
    ports: ["127.0.0.1:25672:5672"]
    healthcheck:
      test: [CMD, rabbitmq-diagnostics, -q, check_port_connectivity]
      interval: 2s
      retries: 60

  redis:
    image: redis:7-alpine
    command: [redis-server, --appendonly, "yes"]
    ports: ["127.0.0.1:26379:6379"]
    healthcheck:
      test: [CMD, redis-cli, ping]
      interval: 1s
      retries: 30

  seaweedfs:
    image: chrislusf/seaweedfs:4.18
    command: [server, -master.telemetry=false, -volume.max=200, -s3, -s3.config=/etc/s3.json, -s3.ip.bind=0.0.0.0, -s3.port.iceberg=0]
    volumes: ["./seaweedfs/s3.json:/etc/s3.json:ro"]
    ports: ["127.0.0.1:28333:8333"]
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:8333/status"]
      interval: 1s
      retries: 60

  elasticmq:
    image: softwaremill/elasticmq:1.6.14
    ports: ["127.0.0.1:29324:9324"]
    healthcheck:
      test: [CMD, bash, -c, ": </dev/tcp/127.0.0.1/9324"]
      interval: 1s
      retries: 60

  moto:
    image: motoserver/moto:5.2.7
    ports: ["127.0.0.1:25000:5000"]
    healthcheck:
      test: [CMD, python3, -c, "import socket; socket.create_connection(('127.0.0.1', 5000))"]
      interval: 1s
      retries: 60
