#!/usr/bin/env bash
# test/examples/next.sh DIR: copies the Next.js project of testdata/next into DIR, and installs the tarballs as the guide does.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
cp -R "$root"/test/examples/testdata/next/* "$1"
cd "$1"
PLATFORMS=host "$root/clients/node/run" dist vendor
install=(npm install --loglevel=error --no-audit --no-fund --ignore-scripts --prefer-offline)
"${install[@]}" ./vendor/outrider-dev-client-*.tgz
"${install[@]}" --save-optional ./vendor/outrider-dev-cli-*.tgz
