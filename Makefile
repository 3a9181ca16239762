# make help lists the targets.

GO ?= go
# What to test, and more flags for go test: make test PKG=./store/... ARGS='-run Claim -v'
# Without PKG, make test runs the core tests of test/core.txt instead.
# Packages start in this order, so the longest come first.
PKG ?= ./test/chaos ./pgstore ./test/compat ./internal/app/cli ./rowstore ./test/... ./internal/app/daemon ./internal/app/pgcdc \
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
PATIENT := -ldflags=-X=$(MODULE)/internal/timing/ctxtime.minLimit=$(MIN_LIMIT) $(patsubst %,-ldflags=$(MODULE)/%=,$(shell grep -x '[a-z][^ ]*' test/timed.txt))
CHECKS_IN_GO = test-crash-short test-previous-release test-client-delivery check test-again lint-layout test-all test-stall test-go test-concurrent test-timed test-spring-shutdown test-race test-relay-race test-reports test-node-libraries test-python-libraries lint-go test-env test-browser test-oidc test-plain-sql test-analytics test-clients test-clients-matrix test-sdks test-spring test-slow-api test-provider-limits test-examples test-publishers test-migration-tools test-alembic-drizzle test-mysql-stream lint compile drills accounts crash restarts failover ledger model bite race
OWN_GOFLAGS := $(subst $(CHECK_GOFLAGS),,$(shell $(GO) env GOFLAGS))
$(CHECKS_IN_GO): export GOFLAGS := $(OWN_GOFLAGS) $(CHECK_GOFLAGS)
$(CHECKS_IN_GO): export OUTRIDER_TEST_MIN_LIMIT := $(MIN_LIMIT)
# A run that needs the optimized build anyway uses it for the core tests too, and so compiles the code only once.
CORE_GOFLAGS = $(if $(filter test-main test-ci test-full,$(MAKECMDGOALS)),$(CHECK_GOFLAGS),$(QUICK_GOFLAGS))
demo test-core test-short: export GOFLAGS := $(OWN_GOFLAGS) $(CORE_GOFLAGS)
demo test-core test-short drills accounts crash restarts failover ledger model bite: export CGO_ENABLED := 0
# The compiler, the linker and the linter spend much of their time on garbage collection unless their heaps can grow.
compile lint-go: export GOGC := 400

# These targets run every variant of their checks. bite is not among them: the short form must detect each mutation.
test-full drills crash failover ledger model sizes race test-aws test-capture test-debezium test-registry test-analytics \
	test-relay-race test-reports test-node-libraries test-python-libraries \
	test-clients-matrix test-slow-api test-provider-limits test-examples test-publishers test-migration-tools: export OUTRIDER_TEST_FULL := 1

.DEFAULT_GOAL := help

EVERYDAY = demo test test-ci check test-again test-short lint fmt test-clients test-browser servers servers-down

.PHONY: help
help:
	@describe() { for name; do printf '  %-21s %s\n' $$name "$$(sed -n "s/^$$name:.*## //p" $(MAKEFILE_LIST))"; done; }; \
		echo 'Everyday targets:'; describe $(EVERYDAY); \
		echo; echo 'Other targets (see also test/README.md):'; \
		describe $$(sed -n 's/^\([a-z-]*\):.*## .*/\1/p' $(MAKEFILE_LIST) | grep -vx $(EVERYDAY:%=-e %) | sort)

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

.PHONY: test-short
test-short: ## run the core tests that need no server; with PKG, such tests of those packages
	@$(if $(CORE),scripts/test-core none "$(BUILD_DEMO)" -timeout=$(TIMEOUT) $(ARGS),\
		env $$(env | sed -n 's/^\(OUTRIDER_TEST_[A-Z0-9_]*\)=.*/-u \1/p') CI= $(GO) test -short -timeout=$(TIMEOUT) $(ARGS) $(PKG))

.PHONY: test-browser
test-browser: servers chromium ## test the console in Chromium: make test-browser SCREENSHOTS=/tmp/pages
	@eval "$$(scripts/servers env)" && CGO_ENABLED=0 OUTRIDER_TEST_BROWSER=1 OUTRIDER_TEST_REQUIRE=1 \
		$(GO) test -count=1 -vet=off -timeout=$(TIMEOUT) -run '^TestBrowser$$' ./admin

# The directories in clients/ to test, build or measure: make test-clients CLIENTS=node
CLIENTS ?= $(patsubst clients/%/run,%,$(wildcard clients/*/run))

.PHONY: test-clients
test-clients: servers client-tools ## lint, type-check and test the Spring, Node.js and Python clients: make test-clients CLIENTS=node
	@scripts/clients test $(CLIENTS)

.PHONY: lint
lint: fmt-check lint-layout lint-go lint-js lint-shell lint-workflows ## check formatting and the layout, and run golangci-lint, ShellCheck, ESLint, tsc and actionlint

GO_SOURCES = $(filter-out clients/,$(wildcard *.go */))

.PHONY: fmt
fmt: ## format all Go files
	gofmt -w $(GO_SOURCES)

.PHONY: servers
servers: ## install and start the test servers
	@scripts/servers up

.PHONY: servers-down
servers-down: ## stop the test servers and keep their data
	@scripts/servers down

# The other targets. Prerequisites are expanded as they are read, so these files follow the variables above.
include test/phases.mk test/lint.mk test/tools.mk test/suites.mk test/release.mk bench/bench.mk
