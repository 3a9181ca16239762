#!/usr/bin/env bash
# test/examples/node.sh DIR: copies the Node.js example into DIR and installs its dependencies.
set -euo pipefail

cp -R "$(dirname "${BASH_SOURCE[0]}")/../../examples/node/." "$1"
cd "$1"
npm install --loglevel=error --no-audit --no-fund --ignore-scripts
