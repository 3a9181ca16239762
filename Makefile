# make help lists the targets.

GO ?= go
# What to test, and more flags for go test: make test PKG=./store/... ARGS='-run Claim -v'
# Without PKG, make test runs the core tests of test/core.txt instead.
# Packages start in this order, so the longest come first.
PKG ?= ./test/chaos ./pgstore ./test/compat ./internal/cli ./rowstore ./test/... ./internal/daemon ./internal/capture/pgcdc \
	./mystore ./sqlitestore ./kafkasink ./migrate ./ops ./bench/... ./examples/... ./relay ./...
ARGS ?=
# Of one package's tests. A test that hangs must end well before the whole run is given up.
TIMEOUT ?= $(if $(OUTRIDER_TEST_FULL),2h,45m)
# Delays each response of the database in test/combined, the crash tests and the benchmarks: make crash DELAY=2ms
ifdef DELAY
export OUTRIDER_TEST_DELAY := $(DELAY)
endif

# All checks build with the same flags, so that they share the build cache. With -trimpath, other clones share
# it too. Debug information takes a fifth of the build time, and inlining in go-redis as long as the standard library.
CHECK_GOFLAGS = -buildvcs=false -trimpath -gcflags=all=-dwarf=false '-gcflags=github.com/redis/go-redis/v9=-l -dwarf=false' $(PATIENT)
# The demo and the core tests share a build without optimization, which takes little more than half the time.
QUICK_GOFLAGS = -buildvcs=false -trimpath '-gcflags=all=-N -l -dwarf=false' $(PATIENT)
# Test builds raise the product's short time limits (ctxtime.Limit), except in the packages whose subject is time.
MODULE = github.com/outrider-dev/outrider
MIN_LIMIT = 15s
PATIENT := -ldflags=-X=$(MODULE)/internal/ctxtime.minLimit=$(MIN_LIMIT) $(patsubst %,-ldflags=$(MODULE)/%=,$(shell grep -x '[a-z][^ ]*' test/timed.txt))
CHECKS_IN_GO = check test-again lint-layout test-all test-stall test-go test-concurrent test-timed test-spring-shutdown test-race test-relay-race test-reports test-node-libraries test-python-libraries lint-go test-env test-browser test-oidc test-plain-sql test-analytics test-clients test-clients-matrix test-spring test-slow-api test-examples test-publishers test-migration-tools test-alembic-drizzle test-mysql-stream lint compile drills accounts crash restarts failover ledger model bite race
OWN_GOFLAGS := $(subst $(CHECK_GOFLAGS),,$(shell $(GO) env GOFLAGS))
$(CHECKS_IN_GO): export GOFLAGS := $(OWN_GOFLAGS) $(CHECK_GOFLAGS)
$(CHECKS_IN_GO): export OUTRIDER_TEST_MIN_LIMIT := $(MIN_LIMIT)
demo test-core test-short: export GOFLAGS := $(OWN_GOFLAGS) $(QUICK_GOFLAGS)
demo test-core test-short drills accounts crash restarts failover ledger model bite: export CGO_ENABLED := 0
# The compiler, the linker and the linter spend much of their time on garbage collection unless their heaps can grow.
compile lint-go: export GOGC := 400

# These targets run every variant of their checks. bite is not among them: the short form must detect each mutation.
test-full drills crash failover ledger model sizes race test-aws test-capture test-debezium test-registry test-analytics \
	test-relay-race test-reports test-node-libraries test-python-libraries \
	test-clients-matrix test-slow-api test-examples test-publishers test-migration-tools: export OUTRIDER_TEST_FULL := 1

.DEFAULT_GOAL := help

EVERYDAY = demo test test-ci check test-again test-short lint fmt test-clients test-browser servers servers-down

.PHONY: help
help:
	@describe() { for name; do printf '  %-21s %s\n' $$name "$$(sed -n "s/^$$name:.*## //p" Makefile)"; done; }; \
		echo 'Everyday targets:'; describe $(EVERYDAY); \
		echo; echo 'Other targets (see also test/README.md):'; \
		describe $$(sed -n 's/^\([a-z-]*\):.*## .*/\1/p' Makefile | grep -vx $(EVERYDAY:%=-e %) | sort)

.PHONY: check
check: fmt-check ## lint and test what the current change affects: make check BASE=HEAD~1
	@scripts/check $(BASE)

.PHONY: test-again
test-again: fmt-check ## repeat the checks that have failed or not finished, and run those that later changes affect
	@scripts/check --again

.PHONY: demo
demo: ## build the program and run its demo, without servers: make demo ARGS='--for 10s'
	@echo 'Building Outrider. On two cores, this takes 2 to 5 minutes the first time, and then a few seconds.'
	@$(BUILD_DEMO)
	@bin/demo/outrider demo $(ARGS)

# The linker flags replace those of PATIENT, so the demo has the production limits.
BUILD_DEMO = GOGC=400 $(GO) build -ldflags='-s -w' -o bin/demo/outrider ./cmd/outrider
CORE = $(filter file,$(origin PKG))

.PHONY: test
test: $(if $(CORE),test-core,test-all) ## run the core tests on PostgreSQL, MySQL and Kafka; with PKG, lint and test those packages

.PHONY: test-ci
test-ci: test ## run make test, and then lint and every other check in its short form
	+@$(if $(CORE),AFTER_CORE=1 OUTRIDER_PLANNED=$(WHOLE) $(SUBMAKE) test-all)

# A whole run first records all its checks, so that make test-again can finish it after a failure in any phase.
WHOLE = $(if $(ARGS),,$(if $(filter test-ci test-full,$(MAKECMDGOALS)),1))

.PHONY: plan-all
plan-all:
	@{ scripts/affected --packages && printf 'client %s\n' $(CLIENTS) && printf 'make %s\n' lint test-spring-shutdown $(filter-out test-clients,$(EXTERNAL)); } | scripts/pending plan

.PHONY: test-full
test-full: test-ci ## run every check of test-ci on every variant

.PHONY: test-core
test-core: $(if $(WHOLE),plan-all)
	@scripts/test-core servers "$(BUILD_DEMO)" -timeout=$(TIMEOUT) $(ARGS)

.PHONY: test-short
test-short: ## run the core tests that need no server; with PKG, such tests of those packages
	@$(if $(CORE),scripts/test-core none "$(BUILD_DEMO)" -timeout=$(TIMEOUT) $(ARGS),\
		env $$(env | sed -n 's/^\(OUTRIDER_TEST_[A-Z0-9_]*\)=.*/-u \1/p') CI= $(GO) test -short -timeout=$(TIMEOUT) $(ARGS) $(PKG))

.PHONY: test-all
test-all: fmt-check
	@$(if $(EVERYTHING),echo 'Running lint and all checks on optimized code. test/README.md says how long this takes.')
	@scripts/report run $(SUBMAKE) test-phases

.PHONY: test-stall
test-stall: install-all compile ## run the Go tests while the servers are paused at seeded times: make test-stall SEED=2
	@eval "$$(scripts/servers env)" && scripts/stall $(or $(SEED),1) scripts/test stall $(GO_TEST)

SUBMAKE = $(MAKE) --no-print-directory
# Runs targets one at a time, also within make -j.
IN_TURN = MAKEFLAGS= $(SUBMAKE)
EVERYTHING = $(filter ./...,$(PKG))
# The packages to lint and to compile.
LINT = $(PKG)
COMPILE = $(PKG)

# Each phase is a target that also runs alone. timed-TARGET adds its CPU time to the report.
timed-%:
	+@scripts/report phase $* $(SUBMAKE) $*

.PHONY: check-phases
check-phases: timed-install-all
	@$(SUBMAKE) -k $(PHASES:%=timed-%)

# The Go tests take one of the two jobs, and the other phases take turns in the other. The longest
# come first, so that the run does not end with one of them on a single core. The tests with the shipped time limits then run alone.
.PHONY: test-phases
test-phases:
	@$(SUBMAKE) -j2 timed-install-all timed-compile
	@$(SUBMAKE) timed-lint
	@$(SUBMAKE) -k -j2 $(addprefix timed-,test-concurrent test-race $(if $(EVERYTHING),$(EXTERNAL))); concurrent=$$?; \
		$(SUBMAKE) -k -j1 $(addprefix timed-,test-timed $(if $(EVERYTHING),test-spring-shutdown)) && exit $$concurrent

EXTERNAL = test-clients test-spring test-alembic-drizzle test-browser test-plain-sql test-oidc

# Two runs of apt-get must not overlap, so this installs all that the concurrent checks need.
.PHONY: install-all
install-all:
	@$(IN_TURN) servers node_modules $(if $(EVERYTHING),chromium client-tools)
	@NEED_WITH=libc6-dev scripts/need promtool:prometheus zstd:zstd mariadb:mariadb-client-core shellcheck:shellcheck gcc:gcc strace:strace

.PHONY: compile
compile:
	@CGO_ENABLED=0 $(GO) list -test -export $(COMPILE) >/dev/null
	@$(if $(EVERYTHING),scripts/program >/dev/null)

GO_TEST = -timeout=$(TIMEOUT) $(ARGS) -- $(PKG)

.PHONY: test-go
test-go: servers ## run the Go tests without lint: make test-go PKG=./pgstore ARGS='-run Window'
	@eval "$$(scripts/servers env)" && scripts/test go $(GO_TEST)

.PHONY: test-concurrent
test-concurrent: servers
	@eval "$$(scripts/servers env)" && scripts/test concurrent $(GO_TEST)

.PHONY: test-timed
test-timed: servers ## run the tests of test/timed.txt that need the machine for themselves, with the shipped time limits
	@eval "$$(scripts/servers env)" && scripts/test timed $(GO_TEST)

.PHONY: test-spring-shutdown
test-spring-shutdown: servers spring-tools
	@OUTRIDER_TEST_MIN_LIMIT= OUTRIDER_TEST_SHIPPED=1 OUTRIDER_TEST_REQUIRE=1 \
		clients/spring/run test -Dcheckstyle.skip '-Dtest=ShutdownTest#stopsInTimeWithTheDefaults'

.PHONY: test-race
test-race: servers ## run the tests of the relay, task workers and in-memory drivers with the race detector
	@eval "$$(scripts/servers env)" && scripts/test race $(GO_TEST)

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

.PHONY: test-env
test-env: ## run test-go and test-race on the servers named in the environment (scripts/compose.yaml)
	@scripts/test go $(GO_TEST)
	@scripts/test race $(GO_TEST)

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

.PHONY: bench-debezium
bench-debezium: ## compare speed and memory with Debezium on Kafka Connect
	@scripts/test-debezium -run '^$$' -bench . -benchtime 1x $(ARGS)

.PHONY: test-browser
test-browser: servers chromium ## test the console in Chromium: make test-browser SCREENSHOTS=/tmp/pages
	@eval "$$(scripts/servers env)" && CGO_ENABLED=0 OUTRIDER_TEST_BROWSER=1 OUTRIDER_TEST_REQUIRE=1 \
		$(GO) test -count=1 -vet=off -timeout=$(TIMEOUT) -run '^TestBrowser$$' ./admin

.PHONY: screenshot
screenshot: chromium ## run the demo for a minute, and save the manual's pictures of the console
	CGO_ENABLED=0 $(GO) build -o bin/outrider ./cmd/outrider
	node test/browser/screenshot.mjs bin/outrider docs/images

.PHONY: chromium
chromium: node_modules
	@scripts/need "$${CHROMIUM:-chromium}:chromium" '/usr/share/fonts/*/inter:fonts-inter'

.PHONY: test-aws
test-aws: servers ## run the whole conformance suite of the SQS and SNS sinks on their emulators
	@eval "$$(scripts/servers env)" && OUTRIDER_TEST_AWS_SLOW=1 OUTRIDER_TEST_REQUIRE=1 $(GO) test -timeout 30m ./sqssink ./snssink $(ARGS)

.PHONY: test-registry
test-registry: servers ## test the wire format with Apicurio and Confluent's Python client
	@scripts/need java:openjdk-17-jdk-headless mvn:maven curl:curl
	@python3 -c 'import ensurepip' 2>/dev/null || scripts/need '/usr/lib/python3*/ensurepip:python3-venv'
	@eval "$$(scripts/servers env)" && CGO_ENABLED=0 test/schemas/run $(ARGS)

.PHONY: test-oidc
test-oidc: ## test single sign-on against oidc-provider
	@CGO_ENABLED=0 scripts/test-admin oidc

.PHONY: test-api
test-api: ## test the admin API against its OpenAPI document with Schemathesis: make test-api EXAMPLES=200
	@CGO_ENABLED=0 scripts/test-admin api

# The directories in clients/ to test, build or measure: make test-clients CLIENTS=node
CLIENTS ?= $(patsubst clients/%/run,%,$(wildcard clients/*/run))

.PHONY: test-clients
test-clients: servers client-tools ## lint, type-check and test the Spring, Node.js and Python clients: make test-clients CLIENTS=node
	@scripts/clients test $(CLIENTS)

.PHONY: test-clients-matrix
test-clients-matrix: servers client-tools ## test the clients with other versions of their frameworks
	@scripts/clients matrix $(CLIENTS)

.PHONY: bench-clients
bench-clients: servers client-tools ## compare each client with a hand-written INSERT
	@scripts/clients bench $(CLIENTS)
	@eval "$$(scripts/servers env)" && $(GO) test -run '^$$' -bench Add -benchtime 21x ./test/enqueue

.PHONY: client-tools spring-tools python-tools node-tools
client-tools: spring-tools python-tools node-tools

spring-tools:
	@scripts/need javac:openjdk-17-jdk-headless mvn:maven

python-tools:
	@python3 -c 'import ensurepip' 2>/dev/null || scripts/need '/usr/lib/python3*/ensurepip:python3-venv'

node-tools:
	@scripts/need npm:npm

.PHONY: test-plain-sql
test-plain-sql: servers client-tools ## run the documented INSERT from JDBC, psycopg and node-postgres
	@eval "$$(scripts/servers env)" && CGO_ENABLED=0 test/clients/run -vet=off

.PHONY: test-analytics
test-analytics: jdk-and-python ## query Parquet archives with Spark, PyArrow and DuckDB: make test-analytics SPARK=3.5.10
	@dir=$$(mktemp -d) && trap "rm -rf $$dir" EXIT && python3 -m venv $$dir && \
		$$dir/bin/pip install -q --disable-pip-version-check pyspark==$(or $(SPARK),4.3.0) pyarrow==27.0.0 duckdb==2.0.1 && \
		CGO_ENABLED=0 OUTRIDER_TEST_ANALYTICS=$$dir/bin/python $(GO) test -count=1 -vet=off -v -run TestAnalystsQueryArchives ./test/clients

.PHONY: test-migration-tools
test-migration-tools: servers client-tools ## apply the output of migrate sql with Flyway, Liquibase, Alembic, Django and Drizzle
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
	@MAVEN_OPTS="$$MAVEN_OPTS -XX:TieredStopAtLevel=1 -XX:+UseSerialGC" mvn --batch-mode --quiet --file test/publishers checkstyle:check

.PHONY: test-slow-api
test-slow-api: example-tools ## run Go, Spring, Node.js and Python applications against a slow, limited API, with real durations
	@eval "$$(scripts/servers env)" && CGO_ENABLED=0 OUTRIDER_TEST_REAL_DURATIONS=1 test/examples/run -v -p 2 -parallel 2 -run SlowAPI $(ARGS) ./test/goguide

.PHONY: test-publishers
test-publishers: servers ## verify and replace a Spring Modulith publisher and a JPA poller under load
	@scripts/need javac:openjdk-17-jdk-headless mvn:maven
	@eval "$$(scripts/servers env)" && CGO_ENABLED=0 test/publishers/run -v $(ARGS)

.PHONY: bench-workers
bench-workers: example-tools ## measure the shared rate of HTTP workers, and embedded mode
	@eval "$$(scripts/servers env)" && CGO_ENABLED=0 test/examples/run -run '^$$' -bench . -skip 'DBScheduler|Peers' -benchtime $(or $(PAIRS),5)x

.PHONY: bench-scheduler
bench-scheduler: example-tools ## compare embedded mode with db-scheduler: make bench-scheduler BENCH=Slow DELAY=2ms
	@$(WITH_FSYNC) && CGO_ENABLED=0 test/examples/run -run '^$$' -bench 'DBScheduler/($(BENCH))' -benchtime $(or $(PAIRS),5)x

.PHONY: bench-peers
bench-peers: servers node_modules python-tools ## compare embedded mode with Procrastinate and pg-boss (needs Node.js 22): make bench-peers BENCH=Python DELAY=2ms
	@$(WITH_FSYNC) && CGO_ENABLED=0 test/examples/run -run '^$$' -bench 'Peers/($(BENCH))' -benchtime $(or $(PAIRS),3)x

.PHONY: example-tools
example-tools: servers node_modules jdk-and-python

.PHONY: jdk-and-python
jdk-and-python: spring-tools python-tools

.PHONY: dist
dist: ## build archives, deb and rpm packages and the clients in dist/ (needs GoReleaser): make dist LINUX_AMD64_ONLY=1
	@$(if $(RELEASE),scripts/release versions)
	goreleaser release $(if $(RELEASE),--skip=publish,--snapshot) --clean --timeout 2h --config deploy/goreleaser.yaml
	@$(MAKE) --no-print-directory dist-clients
	@$(if $(RELEASE),scripts/release check dist)

.PHONY: dist-clients
dist-clients: $(CLIENTS:%=%-tools) ## build the clients and their binaries in dist/clients/: make dist-clients PLATFORMS=host
	@for client in $(CLIENTS); do clients/$$client/run dist "$(CURDIR)/dist/clients" || exit 1; done

.PHONY: test-packages
test-packages: ## build, install, test and remove the deb (needs root and micromamba)
	@test/deploy/packages

.PHONY: test-release
test-release: client-tools ## build the clients' packages for this platform as for a release, sign them with a temporary key, and check them
	@scripts/need gpg:gnupg
	@test/deploy/release

.PHONY: test-helm
test-helm: ## install and upgrade the Helm chart on a temporary kube-apiserver (needs micromamba)
	@[ -n "$$OUTRIDER_TEST_POSTGRES" ] || { scripts/servers up postgres && eval "$$(scripts/servers env postgres)"; } && test/deploy/helm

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

.PHONY: lint
lint: fmt-check lint-layout lint-go lint-js lint-shell lint-workflows ## check formatting and the layout, and run golangci-lint, ShellCheck, ESLint, tsc and actionlint

.PHONY: lint-layout
lint-layout:
	@CGO_ENABLED=0 $(GO) test -count=1 -vet=off ./internal/testkit/layout

.PHONY: lint-go
lint-go:
	@export CGO_ENABLED=0 GOMEMLIMIT=6GiB && \
		tool=$$(scripts/tools run golangci-lint-$$($(GO) env GOVERSION) 'GOBIN=$$1 go install -ldflags=-s $(GOLANGCI)') && "$$tool/golangci-lint" run $(LINT)

GOLANGCI = github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.15.0

.PHONY: lint-shell
lint-shell:
	@scripts/need shellcheck:shellcheck
	@shellcheck -x .ci/run $$(find scripts -maxdepth 1 -type f -perm -u+x) clients/*/run clients/spring/package-embedded clients/spring/central test/*/run test/*/*.sh test/compat/build \
		test/deploy/helm test/deploy/packages test/deploy/release deploy/package/*.sh internal/cli/completion/*.bash

.PHONY: lint-workflows
lint-workflows:
	@tool=$$(CGO_ENABLED=0 scripts/tools run actionlint 'GOBIN=$$1 go install -ldflags=-s $(ACTIONLINT)') && "$$tool/actionlint" .github/workflows/*.yaml

ACTIONLINT = github.com/rhysd/actionlint/cmd/actionlint@v1.7.12

.PHONY: lint-js
lint-js: node_modules
	npm run --silent lint

.PHONY: node_modules
node_modules:
	@scripts/need npm:npm
	@scripts/tools npm >/dev/null

GO_SOURCES = $(filter-out node_modules/ clients/,$(wildcard *.go */))

.PHONY: fmt
fmt: ## format all Go files
	gofmt -w $(GO_SOURCES)

.PHONY: fmt-check
fmt-check:
	@files=$$(gofmt -l $(GO_SOURCES)); if [ -n "$$files" ]; then echo "not formatted (make fmt):" $$files >&2; exit 1; fi

.PHONY: servers
servers: ## install and start the test servers
	@scripts/servers up

.PHONY: servers-down
servers-down: ## stop the test servers and keep their data
	@scripts/servers down
