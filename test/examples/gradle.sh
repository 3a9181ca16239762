#!/usr/bin/env bash
# test/examples/gradle.sh DIR: links Gradle into DIR, and installs it with micromamba unless it is in PATH.
set -euo pipefail

# shellcheck disable=SC2016 # scripts/tools expands the command
gradle=$(command -v gradle) || gradle=$("$(dirname "${BASH_SOURCE[0]}")/../../scripts/tools" run gradle \
	'micromamba create -y -q -p "$1/env" --no-deps --override-channels -c conda-forge gradle=9.3.1')/env/bin/gradle
ln -s "$gradle" "$1"
