# Builds all packages for a tag, and publishes them to each registry whose secrets exist. See CONTRIBUTING.md.
name: release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+']

permissions:
  contents: read

env:
  RELEASE: ${{ github.ref_name }}

jobs:
  # This job runs the compilers and their dependencies, so it has no secrets.
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: '1.27'
          check-latest: true
          cache: false
      - uses: ./.github/actions/toolchains
      - uses: goreleaser/goreleaser-action@v7
        with:
          version: '~> v2.11'
          install-only: true
      - run: make dist
      - uses: actions/upload-artifact@v6
        with:
          name: dist
          if-no-files-found: error
          path: |
            dist/*.tar.gz
            dist/*.deb
            dist/*.rpm
            dist/checksums.txt
            dist/clients

  publish:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        registry: [maven, npm, pypi]
    runs-on: ubuntu-latest
    timeout-minutes: 60
    environment: release
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: dist
          path: dist
      - if: matrix.registry == 'maven'
        run: scripts/release maven dist
        env:
          CENTRAL_USERNAME: ${{ secrets.CENTRAL_USERNAME }}
          CENTRAL_PASSWORD: ${{ secrets.CENTRAL_PASSWORD }}
          GPG_PRIVATE_KEY: ${{ secrets.GPG_PRIVATE_KEY }}
          GPG_PASSPHRASE: ${{ secrets.GPG_PASSPHRASE }}
      # Staged publishing needs npm 11.15 or later.
      - if: matrix.registry == 'npm'
        uses: actions/setup-node@v5
        with:
          node-version: 26
          package-manager-cache: false
      - if: matrix.registry == 'npm'
        run: npm install --global --ignore-scripts npm@12.2.3
      - if: matrix.registry == 'npm'
        run: scripts/release npm dist
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
      - if: matrix.registry == 'pypi'
        run: scripts/release pypi dist
        env:
          PYPI_TOKEN: ${{ secrets.PYPI_TOKEN }}

  draft:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: dist
          path: dist
      - run: gh release create "$RELEASE" --draft --verify-tag --title "$RELEASE" --notes 'See CHANGELOG.md.' dist/*.{tar.gz,deb,rpm} dist/checksums.txt
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
