# The parts of make lint.

.PHONY: lint-layout
lint-layout:
	@CGO_ENABLED=0 $(GO) test -count=1 -vet=off ./internal/testkit/layout

.PHONY: lint-go
lint-go:
	@export CGO_ENABLED=0 GOMEMLIMIT=6GiB && \
		tool=$$(scripts/tools run golangci-lint-$$($(GO) env GOVERSION) 'GOBIN=$$1 go install -ldflags=-s $(GOLANGCI)') && "$$tool/golangci-lint" run $(LINT)

GOLANGCI = github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0

.PHONY: lint-shell
lint-shell:
	@scripts/need shellcheck:shellcheck
	@shellcheck -x .ci/run $$(find scripts -maxdepth 1 -type f -perm -u+x) scripts/clusters/* clients/*/run clients/spring/package-embedded clients/spring/central test/*/run test/*/*.sh test/compat/build \
		test/deploy/helm test/deploy/packages test/deploy/release deploy/package/*.sh internal/app/cli/completion/*.bash

.PHONY: lint-workflows
lint-workflows:
	@tool=$$(CGO_ENABLED=0 scripts/tools run actionlint 'GOBIN=$$1 go install -ldflags=-s $(ACTIONLINT)') && "$$tool/actionlint" .github/workflows/*.yaml

ACTIONLINT = github.com/rhysd/actionlint/cmd/actionlint@v1.7.12

.PHONY: lint-js
lint-js: node_modules
	npm --prefix test run --silent lint

.PHONY: fmt-check
fmt-check:
	@files=$$(gofmt -l $(GO_SOURCES)); if [ -n "$$files" ]; then echo "not formatted (make fmt):" $$files >&2; exit 1; fi

.PHONY: lint-examples
lint-examples: jdk-and-python ## lint the Python and Java programs outside the clients, and check the types of the Python example
	@scripts/lint-examples
