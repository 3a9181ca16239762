#!/usr/bin/env bash
# test/examples/node.sh DIR: copies the Node.js example into DIR, and installs the client and the command from their tarballs.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
cp "$root"/examples/node/{*.mjs,package.json,outrider.yaml,schema.sql} "$1"
cd "$1"
PLATFORMS=host "$root/clients/node/run" dist vendor
npm install --loglevel=error --no-audit --no-fund --ignore-scripts --prefer-offline

# The example imports the package. CommonJS must get the same classes.
node -e '
	const { Outbox } = require("@outrider-dev/client");
	const { FakeOutbox } = require("@outrider-dev/client/testing");
	import("@outrider-dev/client").then((esm) => assert(esm.Outbox === Outbox && new FakeOutbox() instanceof Outbox));'
