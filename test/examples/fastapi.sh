#!/usr/bin/env bash
# test/examples/fastapi.sh DIR: creates a project in DIR with the two wheels, and lints the programs of testdata/fastapi there.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
cp "$root"/test/examples/testdata/fastapi/*.{py,txt} "$root/examples/python/pyproject.toml" "$1"
cd "$1"
pinned=$root/clients/python/requirements-dev.txt
PLATFORMS=host "$root/clients/python/run" dist dist
python3 -m venv .venv
.venv/bin/pip install --quiet --disable-pip-version-check --no-compile dist/*.whl -r requirements.txt -c "$pinned"

[ -n "${OUTRIDER_TEST_FULL:-}" ] || exit 0 # the benchmark does not lint
PATH=$(cd "$root/clients/python" && ../../scripts/tools pip requirements-dev.txt)/bin:$PATH
ruff check .
ruff format --diff .
mypy --python-executable .venv/bin/python .
