# The suites that need further tools, servers or time. README.md says when to run each.

# These have no entries in the report of packages, where they would count as the short form.
.PHONY: test-relay-race test-reports test-node-libraries test-python-libraries
test-relay-race: ## run the relay's tests with the race detector, including the slowest
	@OUTRIDER_REPORT= scripts/test race -timeout=$(TIMEOUT) $(ARGS) -- ./relay

test-reports: servers ## compare all reports with the ledgers after each step of the scenario in test/combined
	@eval "$$(scripts/servers env)" && OUTRIDER_REPORT= scripts/test go -timeout=$(TIMEOUT) -run '^TestScenario$$' $(ARGS) -- ./test/combined

test-node-libraries: servers node-tools ## test the Node.js client with every library on every database
	@OUTRIDER_REPORT= scripts/clients test node

test-python-libraries: servers python-tools ## test the Python client with every library on every database
	@OUTRIDER_REPORT= scripts/clients test python

.PHONY: test-matrix
test-matrix: ## test PostgreSQL 14 and 18, MySQL 8.4 and 9.6, and RabbitMQ 4.2 (needs micromamba): make test-matrix VERSIONS=mysql=9.6
	@scripts/matrix $(VERSIONS)

.PHONY: test-mysql-stream
test-mysql-stream: ## test the stream layout on MySQL 8.0, 8.4, 9.6 and MariaDB (needs micromamba)
	@SUITE=stream scripts/matrix $(or $(VERSIONS),mysql=8.0 mysql=8.4 mysql=9.6 mariadb)

.PHONY: test-capture
test-capture: ## run the long capture tests on PostgreSQL 18 (needs micromamba)
	@scripts/test-capture $(ARGS)

.PHONY: test-debezium
test-debezium: ## compare records with Debezium on Kafka Connect, and switch over under load
	@scripts/test-debezium $(ARGS)

.PHONY: test-aws
test-aws: servers ## run the whole conformance suite of the SQS and SNS sinks on their emulators
	@eval "$$(scripts/servers env)" && OUTRIDER_TEST_AWS_SLOW=1 OUTRIDER_TEST_REQUIRE=1 $(GO) test -timeout 30m ./sqssink ./snssink $(ARGS)

.PHONY: test-registry
test-registry: servers ## test the wire format with Apicurio and Confluent's Python client
	@scripts/need-java
	@scripts/need curl:curl
	@python3 -c 'import ensurepip' 2>/dev/null || scripts/need '/usr/lib/python3*/ensurepip:python3-venv'
	@eval "$$(scripts/servers env)" && CGO_ENABLED=0 test/schemas/run $(ARGS)

.PHONY: test-oidc
test-oidc: node_modules ## test single sign-on against oidc-provider
	@CGO_ENABLED=0 scripts/test-admin oidc

.PHONY: test-api
test-api: python-tools ## test the admin API against its OpenAPI document with Schemathesis: make test-api EXAMPLES=200
	@CGO_ENABLED=0 scripts/test-admin api

.PHONY: test-clients-matrix
test-clients-matrix: servers client-tools ## test the clients with other versions of their frameworks
	@scripts/clients matrix $(CLIENTS)

.PHONY: test-sdks
test-sdks: servers client-tools ## test the classification of an API's answer with the SDKs of providers, against a mock
	@CGO_ENABLED=0 $(GO) test -C test/sdks -count=1 .
	@scripts/clients sdks $(CLIENTS)

.PHONY: test-plain-sql
test-plain-sql: servers client-tools ## run the documented INSERT from JDBC, psycopg and node-postgres
	@eval "$$(scripts/servers env)" && CGO_ENABLED=0 test/clients/run -vet=off

.PHONY: test-analytics
test-analytics: jdk-and-python ## query Parquet archives with Spark, PyArrow and DuckDB; SPARK selects a version
	@dir=$$(mktemp -d) && trap "rm -rf $$dir" EXIT && python3 -m venv $$dir && \
		$$dir/bin/pip install -q --disable-pip-version-check pyspark==$(or $(SPARK),4.3.0) pyarrow==27.0.0 duckdb==2.0.1 && \
		CGO_ENABLED=0 OUTRIDER_TEST_ANALYTICS=$$dir/bin/python $(GO) test -count=1 -vet=off -v -run TestAnalystsQueryArchives ./test/clients

.PHONY: test-migration-tools
test-migration-tools: servers client-tools ## apply the output of migrate sql with Flyway, Liquibase, Alembic, Django, Drizzle, goose and golang-migrate
	@eval "$$(scripts/servers env)" && CGO_ENABLED=0 test/migrationtools/run all -v $(ARGS)

.PHONY: test-alembic-drizzle
test-alembic-drizzle: servers client-tools
	@eval "$$(scripts/servers env)" && CGO_ENABLED=0 test/migrationtools/run quick

.PHONY: test-examples
test-examples: example-tools ## lint the Spring, Node.js and Python examples, test them with crashes, and test GORM and sqlc
	@eval "$$(scripts/servers env)" && export CGO_ENABLED=0 && test/examples/run -v $(ARGS) && \
		OUTRIDER_TEST_REQUIRE=1 $(GO) test -C examples/gorm-sqlc -mod=mod -count=1 .

.PHONY: test-spring
test-spring: example-tools
	@eval "$$(scripts/servers env)" && CGO_ENABLED=0 test/examples/run -run $(if $(OUTRIDER_TEST_FULL),Spring,'SpringWebsites|SpringAndGo|SpringSlowAPI')

.PHONY: test-slow-api
test-slow-api: example-tools ## run Go, Spring, Node.js and Python applications against a slow, limited API, with real durations
	@eval "$$(scripts/servers env)" && CGO_ENABLED=0 OUTRIDER_TEST_REAL_DURATIONS=1 test/examples/run -v -p 2 -parallel 2 -run SlowAPI $(ARGS) ./test/goguide
	@$(MAKE) --no-print-directory test-provider-limits

# The cases mostly wait, so more of them run at once.
.PHONY: test-provider-limits
test-provider-limits: example-tools ## run only the part of test-slow-api that counts a provider's refusals: make test-provider-limits ARGS='-run ProviderLimits/customers'
	@eval "$$(scripts/servers env)" && CGO_ENABLED=0 OUTRIDER_TEST_REAL_DURATIONS=1 test/examples/run -v -p 2 -parallel 4 -run ProviderLimits $(ARGS) ./test/goguide

.PHONY: test-publishers
test-publishers: servers ## verify and replace a Spring Modulith publisher and a JPA poller under load
	@scripts/need-java
	@eval "$$(scripts/servers env)" && CGO_ENABLED=0 test/publishers/run -v $(ARGS)

# SQLite is C that was translated to Go, in one package. Tests that use it take three times the processor's time when
# the race detector watches that package, too; what is ours, and the driver, it watches all the same. No other package
# may be left out: one with atomics or generic code would hide from it what orders the others' memory.
.PHONY: race
race: servers ## run all tests with the race detector
	@eval "$$(scripts/servers env)" && CGO_ENABLED=1 OUTRIDER_TEST_REQUIRE=1 $(GO) test -race \
		-gcflags=modernc.org/sqlite/lib=-race=false -timeout=1h $(ARGS) $(PKG)

# model, crash and restarts each take up to about ten minutes on two cores. SIZE=release selects their sizes for a release.
sized = $(if $(filter release,$(SIZE)),$2,$(if $(SIZE),$(error SIZE must be release, or empty),$1))
RUN_SEED := $(or $(SEED),$(OUTRIDER_CRASH_SEED),$(shell echo $$(($$(od -An -N2 -tu2 /dev/urandom) + 1))))
SAY_SEED = echo 'To repeat this run: $(strip make $@ SEED=$(RUN_SEED) $(SIZE:%=SIZE=%))'

# Random walks over the store seam: a bounded number is part of the tests, this is the long run.
.PHONY: model
model: servers ## run long model tests on each store: make model SEED=7 CHECKS=200 SEEDS=50 ARGS='-run Postgres'
	@$(SAY_SEED)
	@eval "$$(scripts/servers env)" && OUTRIDER_MODEL_CHECKS=$(or $(CHECKS),$(call sized,40,3000)) \
		$(GO) test -count=1 -timeout=4h -parallel=5 $(ARGS) ./test/model -rapid.seed=$(RUN_SEED) -tasks.first=$(RUN_SEED) -tasks.seeds=$(or $(SEEDS),$(call sized,60,1000))
	@eval "$$(scripts/servers env)" && OUTRIDER_WALKS=$(or $(WALKS),$(call sized,2,20)) OUTRIDER_WALK_SEED=$(RUN_SEED) \
		$(GO) test -count=1 -timeout=4h -run '$(call sized,$(ONLY_WALKS),$(STORE_SUITES))' ./memstore ./pgstore ./sqlitestore ./mystore ./rowstore

# The stores nest their conformance suites at different depths.
STORE_SUITES = ^Test(Store|Stream)$$
ONLY_WALKS = $(STORE_SUITES)/^Concurrent$$/Walk|$(STORE_SUITES)/./^Concurrent$$/Walk|$(STORE_SUITES)/./Clock$$/^Concurrent$$/Walk

# Their seeds are part of the tests. What fails is kept under testdata/fuzz, for good.
# testkit.LimitCost limits each input's memory and CPU time. Minimizing an input of the largest size would take all the time.
.PHONY: fuzz
fuzz: ## run each fuzz test: make fuzz EACH=10m
	@grep -ro --include='*_test.go' 'func Fuzz[A-Za-z]*' . | sed 's|/[^/]*:func | |' | sort | while read -r package name; do \
		$(GO) test -run '^$$' -fuzz "^$$name$$" -fuzztime $(or $(EACH),1m) -fuzzminimizetime 20x "$$package" || exit 1; done

.PHONY: drills
drills: servers ## run the runbook's drills on every kind of table
	@eval "$$(scripts/servers env)" && OUTRIDER_TEST_REQUIRE=1 \
		$(GO) test -count=1 -timeout=1h -parallel=8 $(ARGS) ./test/drills

.PHONY: accounts
accounts: servers ## compare all reports on events with a receiver's ledger: make accounts HISTORIES=300 ARGS='-run Histories/0017'
	@eval "$$(scripts/servers env)" && OUTRIDER_HISTORIES=$(or $(HISTORIES),1000) OUTRIDER_TEST_REQUIRE=1 GOGC=400 \
		$(GO) test -count=1 -vet=off -timeout=2h -parallel=8 ./test/accounts $(ARGS)

# The short form is part of the tests. SEED repeats a run, as far as processes let it.
.PHONY: crash
crash: servers ## run the long crash tests, which kill and pause relays and servers: make crash SEED=7 DELAY=2ms
	@$(SAY_SEED)
	@scripts/need strace:strace
	@eval "$$(scripts/servers env)" && OUTRIDER_CRASH=$(call sized,medium,long) OUTRIDER_CRASH_SEED=$(RUN_SEED) OUTRIDER_TEST_REQUIRE=1 \
		$(GO) test -count=1 -timeout=1h -v $(ARGS) ./test/chaos ./examples/classify
	@eval "$$(scripts/servers env)" && OUTRIDER_CRASH=long OUTRIDER_OLD_ROWS=$(call sized,100000,2000000) OUTRIDER_GAPS=$(call sized,12000,240000) OUTRIDER_TEST_REQUIRE=1 \
		$(GO) test -count=1 -timeout=1h -v -run 'PrivateServer|ManyOldHoles|AmongOtherWriters' $(ARGS) ./internal/stream/myorder

.PHONY: restarts
restarts: servers ## stop and reload workers under load, and compare with the handlers' ledger: make restarts SEED=17 SEEDS=1
	@$(SAY_SEED)
	@eval "$$(scripts/servers env)" && OUTRIDER_TEST_REQUIRE=1 \
		$(GO) test -count=1 -vet=off -timeout=2h -parallel=8 ./test/restarts -restarts.first=$(RUN_SEED) -restarts.seeds=$(or $(SEEDS),$(call sized,60,200)) $(ARGS)

.PHONY: failover
failover: servers ## switch database servers under running relays: make failover SCHEDULES=300 ARGS='-run Schedules/017'
	@eval "$$(scripts/servers env)" && OUTRIDER_FAILOVER_SCHEDULES=$(or $(SCHEDULES),100) OUTRIDER_TEST_REQUIRE=1 \
		$(GO) test -count=1 -vet=off -timeout=2h -parallel=5 -v ./test/failover $(ARGS)

# One cluster runs at a time, in a folder of its own.
.PHONY: clusters
clusters: servers ## disturb three nodes of each cluster under running relays: make clusters ARGS='-run ClusterGalera'
	@eval "$$(scripts/servers env)" && OUTRIDER_TEST_CLUSTERS=1 OUTRIDER_TEST_REQUIRE=1 \
		$(GO) test -count=1 -vet=off -timeout=1h -p 1 -parallel=1 -v -run '^TestCluster' ./test/failover ./test/chaos $(ARGS)

.PHONY: ledger
ledger: servers ## compare ten million events on MySQL with a ledger: make ledger EVENTS=1000000 SERVER=MariaDB
	@eval "$$(scripts/servers env)" && OUTRIDER_LEDGER_EVENTS=$(or $(EVENTS),$${OUTRIDER_LEDGER_EVENTS:-10000000}) OUTRIDER_TEST_REQUIRE=1 \
		$(GO) test -count=1 -timeout=2h -v -run 'TestLedger/$(or $(SERVER),MySQL)' $(ARGS) ./test/ledger

# Sizes of the tables over time, printed; the short form is part of the tests.
.PHONY: sizes
sizes: servers ## measure table growth while an old snapshot is held: make sizes EVENTS=1000000
	@eval "$$(scripts/servers env)" && OUTRIDER_SIZES_EVENTS=$(or $(EVENTS),1000000) OUTRIDER_TEST_REQUIRE=1 \
		$(GO) test -count=1 -timeout=4h -v -run SizesBeside $(ARGS) ./pgstore

# Nothing in the tree is changed: the compiler is given other files.
.PHONY: bite
bite: servers ## run the mutation tests for the invariants: make bite ARGS='-only 5'
	@eval "$$(scripts/servers env)" && $(GO) run ./test/bite $(ARGS)

.PHONY: foreign
foreign: ## verify webhooks and CloudEvents with Python and JavaScript libraries (needs python3 with venv, and npm)
	@dir=$$(mktemp -d) && trap "rm -rf $$dir" EXIT && \
		python3 -m venv $$dir && $$dir/bin/pip install -q standardwebhooks==1.4.2 cloudevents==2.2.0 cryptography && \
		$$dir/bin/python httpsink/testdata/foreign/check.py && \
		npm install --silent --no-audit --no-fund --prefix $$dir standardwebhooks@1.4.2 cloudevents@10.0.0 && \
		(file=$$PWD/httpsink/testdata/foreign/check.mjs && cd $$dir && node $$file)

.PHONY: departures
departures: servers ## run the departures example: make departures FILE=departures.csv.gz
	@eval "$$(scripts/servers env)" && $(GO) run ./examples/departures --db "$$OUTRIDER_TEST_POSTGRES" \
		--kafka "$$OUTRIDER_TEST_KAFKA" $(if $(FILE),--file $(FILE)) $(ARGS)
