#!/usr/bin/env bash
# test/examples/python.sh DIR: copies the Python example into DIR, installs its dependencies in DIR/.venv and lints it.
set -euo pipefail

cp -R "$(dirname "${BASH_SOURCE[0]}")/../../examples/python/." "$1"
cd "$1"
python3 -m venv .venv
PATH=$PWD/.venv/bin:$PATH
pip install --quiet --disable-pip-version-check --no-compile -r requirements.txt mypy==1.18.2 ruff==0.13.0
ruff check .
ruff format --check .
mypy .
