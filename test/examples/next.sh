#!/usr/bin/env bash
# test/examples/next.sh DIR: copies the Next.js example into DIR, and installs the client and the command from their tarballs.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
cp -R "$root"/examples/next/{app,lib,instrumentation.ts,package.json,tsconfig.json} "$1"
cd "$1"
PLATFORMS=host "$root/clients/node/run" dist vendor
npm install --loglevel=error --no-audit --no-fund --ignore-scripts --prefer-offline
