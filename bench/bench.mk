# The benchmarks. docs/benchmarks.md has their methods and results.

.PHONY: bench-debezium
bench-debezium: ## compare speed and memory with Debezium on Kafka Connect
	@scripts/test-debezium -run '^$$' -bench . -benchtime 1x $(ARGS)

.PHONY: bench-clients
bench-clients: servers client-tools ## compare each client with a hand-written INSERT
	@scripts/clients bench $(CLIENTS)
	@eval "$$(scripts/servers env)" && $(GO) test -run '^$$' -bench Add -benchtime 21x ./test/enqueue

.PHONY: bench-workers
bench-workers: example-tools ## measure the shared rate of HTTP workers, and embedded mode
	@eval "$$(scripts/servers env)" && CGO_ENABLED=0 test/examples/run -run '^$$' -bench . -skip 'DBScheduler|Modulith|Peers|EmbeddedTypes' -benchtime $(or $(PAIRS),5)x

.PHONY: bench-scheduler
bench-scheduler: example-tools ## compare embedded mode with db-scheduler: make bench-scheduler BENCH=Slow DELAY=2ms
	@$(WITH_FSYNC) && CGO_ENABLED=0 test/examples/run -run '^$$' -bench 'DBScheduler/($(BENCH))' -benchtime $(or $(PAIRS),5)x

.PHONY: bench-types
bench-types: example-tools ## compare 20 task types with one, in each embedded client: make bench-types DELAY=2ms
	@$(WITH_FSYNC) && CGO_ENABLED=0 test/examples/run -run '^$$' -bench 'EmbeddedTypes/($(BENCH))' -benchtime $(or $(PAIRS),3)x

.PHONY: bench-modulith
bench-modulith: example-tools ## compare Spring listeners with Spring Modulith: make bench-modulith BENCH=Listeners3 DELAY=2ms
	@$(WITH_FSYNC) && CGO_ENABLED=0 test/examples/run -run '^$$' -bench 'Modulith/($(BENCH))' -benchtime $(or $(PAIRS),5)x

.PHONY: bench-peers
bench-peers: servers node_modules python-tools ## compare embedded mode with Go, Procrastinate and Graphile Worker: make bench-peers BENCH=NodeEmptyPrefetch DELAY=2ms
	@$(WITH_FSYNC) && CGO_ENABLED=0 test/examples/run -run '^$$' -bench 'Peers/($(BENCH))' -benchtime $(or $(PAIRS),3)x

# More than an hour in full, on a machine that does nothing else. docs/benchmarks.md says what it measures.
.PHONY: bench
bench: servers ## run the benchmarks (all of them take over an hour): make bench SCENARIOS='kafka memsink' PAIRS=3
	@$(WITH_FSYNC) && $(GO) run ./bench -pairs $(or $(PAIRS),5) $(if $(JSON),-json $(JSON)) $(ARGS) $(SCENARIOS)

WITH_FSYNC = eval "$$(scripts/servers env)" && \
	fsync() { psql "$$OUTRIDER_TEST_POSTGRES" -qXAt -c "alter system $$1 fsync $$2" -c 'select pg_reload_conf()' >/dev/null; } && \
	trap "fsync reset" EXIT && fsync set "= on"

.PHONY: bench-tasks
bench-tasks: servers ## compare the task queue with River and with plain SQL: make bench-tasks BENCH=River DELAY=2ms PAIRS=3
	@$(WITH_FSYNC) && OUTRIDER_BIN=$$(scripts/program) OUTRIDER_TEST_REQUIRE=1 \
		$(GO) test -C bench/tasks -mod=mod -timeout=1h -run '^$$' -bench '$(or $(BENCH),.)' -benchtime $(or $(PAIRS),5)x $(ARGS)

.PHONY: bench-idle
bench-idle: servers ## count an idle process's statements in 4 minutes, or its delays in 11: make bench-idle BENCH=Delay ARGS='-layouts mysql'
	@eval "$$(scripts/servers env)" && OUTRIDER_BIN=$$(scripts/program) OUTRIDER_TEST_REQUIRE=1 \
		$(GO) test ./test/idle -timeout=1h -run '^$$' -bench '$(or $(BENCH),Statements)' -benchtime 1x $(ARGS)

.PHONY: bench-ops
bench-ops: servers ## benchmark diagnosis, the console, archiving, cleanup, redrive and adopted tables: make bench-ops ARGS='-db mysql queries'
	@scripts/need zstd:zstd mariadb:mariadb-client-core
	@$(if $(FSYNC),$(WITH_FSYNC),eval "$$(scripts/servers env)") && $(GO) run ./bench/operations -program "$$(scripts/program)" $(ARGS)
