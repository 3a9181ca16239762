#!/usr/bin/env bash
# test/examples/django.sh DIR: copies the Django example into DIR, installs it as its README says, and lints it.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
cp -R "$root"/examples/django/* "$1"
cd "$1"
python3 -m venv .venv
PLATFORMS=host "$root/clients/python/run" dist .venv/wheels
.venv/bin/pip install --quiet --disable-pip-version-check --no-compile .venv/wheels/*.whl -r requirements.txt \
	-c <(grep -v '^Django==' "$root/clients/python/requirements-dev.txt") # only the client's tests need an older Django
.venv/bin/outrider migrate sql --format django --dialect postgres --set tasks,ops --out websites/migrations

PATH=$(cd "$root/clients/python" && ../../scripts/tools pip requirements-dev.txt)/bin:$PATH
ruff check .
ruff format --diff .
mypy --python-executable .venv/bin/python .
