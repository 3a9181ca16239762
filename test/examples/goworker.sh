#!/usr/bin/env bash
# test/examples/goworker.sh DIR: builds testdata/goworker into DIR.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")"
go build -buildvcs=false -o "$1/goworker" ./testdata/goworker
