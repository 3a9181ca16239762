#!/usr/bin/env bash
# test/examples/python.sh DIR: copies the Python example into DIR, installs the two wheels and the example's
# dependencies in DIR/.venv, and checks the example against the wheel's types.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
cp "$root"/examples/python/{*.py,*.sql,*.toml,*.txt,*.yaml} "$1"
cd "$1"
PLATFORMS=host "$root/clients/python/run" dist dist
python3 -m venv .venv
PATH=$PWD/.venv/bin:$PATH
pip install --quiet --disable-pip-version-check --no-index --find-links dist outrider-client outrider-bin
pip install --quiet --disable-pip-version-check --no-compile -r requirements.txt \
	-c "$root/clients/python/requirements-dev.txt" mypy ruff
ruff check .
ruff format --check .
mypy .
