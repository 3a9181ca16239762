# The packages of a release, and their tests.

.PHONY: screenshot
screenshot: chromium ## run the demo for a minute, and save the manual's pictures of the console
	CGO_ENABLED=0 $(GO) build -o bin/outrider ./cmd/outrider
	node test/browser/screenshot.mjs bin/outrider docs/images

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
