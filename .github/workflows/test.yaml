name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  make:
    strategy:
      fail-fast: false
      matrix:
        # A change gets the main checks. The nightly run, and one that is started manually, get all.
        target:
          - ${{ contains(fromJSON('["push", "pull_request"]'), github.event_name) && 'test test-main' || 'test test-ci' }}
          - test-helm test-packages test-release
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # The test servers are installed from Debian 12 packages.
    container:
      image: golang:1.27-bookworm
      options: --init --shm-size=1g
    env:
      OUTRIDER_SERVERS_DIR: /var/tmp/outrider-servers
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/actions/toolchains
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: make ${{ matrix.target }}

  image:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    defaults:
      run:
        working-directory: deploy/compose
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: docker compose up --build --detach
      - run: docker compose exec -T postgres psql -U shop -v ON_ERROR_STOP=1 < order.sql
      - run: >-
          docker compose exec -T kafka /opt/kafka/bin/kafka-console-consumer.sh --bootstrap-server kafka:19092
          --topic order-events --from-beginning --max-messages 1 --timeout-ms 60000 | grep 1001
      - if: failure()
        run: docker compose logs
