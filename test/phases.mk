# The phases of make test, make test-ci and make check.

# A whole run first records all its checks, so that make test-again can finish it after a failure in any phase.
WHOLE = $(if $(ARGS),,$(if $(filter test-ci test-full,$(MAKECMDGOALS)),1))

.PHONY: plan-all
plan-all:
	@{ scripts/affected --packages && printf 'client %s\n' $(CLIENTS) && printf 'make %s\n' lint test-spring-shutdown $(filter-out test-clients,$(EXTERNAL)); } | scripts/pending plan

.PHONY: test-full
test-full: test-ci ## run every check of test-ci on every variant

# The product's packages, in the order of PKG, the model tests and the suite for troubled tasks. make lint runs the layout checks.
MAIN_PKG = $(filter-out ./test/% ./bench/% ./examples/% ./...,$(PKG)) ./test/model ./test/troubles \
	$(shell $(GO) list ./... | grep -vE '^$(MODULE)/(test|bench|examples|internal/testkit/layout)(/|$$)')

.PHONY: test-main
test-main: test ## run make test, and then all linters and the main tests, as .ci/run does
	+@$(if $(CORE),AFTER_CORE=1 OUTRIDER_TEST_MAIN=1 $(SUBMAKE) test-all PKG='$(MAIN_PKG)' LINT=./... TOOLS=client-tools \
		FURTHER='test-client-delivery lint-examples test-previous-release' ALONE=test-crash-short)

.PHONY: test-core
test-core: $(if $(WHOLE),plan-all)
	@scripts/test-core servers "$(BUILD_DEMO)" -timeout=$(TIMEOUT) $(ARGS)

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
	@$(SUBMAKE) -k -j2 $(addprefix timed-,test-concurrent test-race $(FURTHER)); concurrent=$$?; \
		$(SUBMAKE) -k -j1 $(addprefix timed-,test-timed $(ALONE)) && exit $$concurrent

EXTERNAL = test-clients test-spring test-alembic-drizzle test-browser test-plain-sql test-oidc lint-examples
# The phases that run concurrently with the Go tests, and the tools that they need.
FURTHER = $(if $(EVERYTHING),$(EXTERNAL))
# The phases that follow test-timed, each on an otherwise idle machine.
ALONE = $(if $(EVERYTHING),test-spring-shutdown)
TOOLS = $(if $(EVERYTHING),chromium client-tools)

# Two runs of apt-get must not overlap, so this installs all that the concurrent checks need.
.PHONY: install-all
install-all:
	@$(IN_TURN) servers node_modules $(TOOLS)
	@NEED_WITH=libc6-dev scripts/need promtool:prometheus zstd:zstd mariadb:mariadb-client-core shellcheck:shellcheck gcc:gcc strace:strace /usr/lib/galera/libgalera_smm.so:galera-4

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

.PHONY: test-crash-short
test-crash-short: servers ## kill relays and workers of Outrider's tables and of adopted ones, and count at the other side
	@eval "$$(scripts/servers env)" && AFTER_CORE= scripts/test go -timeout=$(TIMEOUT) -run '^TestCrash(Adopted|Tasks)?$$' -- ./test/chaos

.PHONY: test-spring-shutdown
test-spring-shutdown: servers spring-tools
	@OUTRIDER_TEST_MIN_LIMIT= OUTRIDER_TEST_SHIPPED=1 OUTRIDER_TEST_REQUIRE=1 \
		clients/spring/run test -Dcheckstyle.skip '-Dtest=ShutdownTest#stopsInTimeWithTheDefaults'

.PHONY: test-race
test-race: servers ## run the tests of the relay, task workers and in-memory drivers with the race detector
	@eval "$$(scripts/servers env)" && scripts/test race $(GO_TEST)

.PHONY: test-previous-release
test-previous-release: servers client-tools ## check that the previous release's examples and manual compile and load, and that no released migration has changed
	@eval "$$(scripts/servers env)" && OUTRIDER_REPORT= AFTER_CORE= scripts/test go -timeout=$(TIMEOUT) -run '^Test(PreviousManual|ReleasedMigrationsAreUnchanged)$$' -- ./test/compat

.PHONY: test-client-delivery
test-client-delivery: servers client-tools ## lint and type-check each client, and deliver a task with it
	@OUTRIDER_REPORT= scripts/clients main $(CLIENTS)

.PHONY: test-env
test-env: ## run test-go and test-race on the servers named in the environment (scripts/compose.yaml)
	@scripts/test go $(GO_TEST)
	@scripts/test race $(GO_TEST)
