#!/usr/bin/env bash
# test/examples/express.sh DIR: creates a project in DIR with the tarballs, and checks the types of testdata/express there.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
cp "$root"/test/examples/testdata/express/* "$1"
cd "$1"
PLATFORMS=host "$root/clients/node/run" dist vendor
npm install --loglevel=error --no-audit --no-fund --ignore-scripts --prefer-offline ./vendor/*.tgz

[ -n "${OUTRIDER_TEST_FULL:-}" ] || exit 0 # the benchmark does not lint
node_modules/.bin/tsc --noEmit --allowJs --checkJs --strict --skipLibCheck --module nodenext ./*.mjs
