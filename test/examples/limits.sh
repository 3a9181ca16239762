#!/usr/bin/env bash
# test/examples/limits.sh DIR: lints and builds the Spring application of testdata/limits in DIR. It needs the packages that spring.sh installs.
set -euo pipefail

cp -R "$(dirname "${BASH_SOURCE[0]}")"/testdata/limits/* "$1"
cd "$1"
MAVEN_OPTS="${MAVEN_OPTS:-} -XX:TieredStopAtLevel=1 -XX:+UseSerialGC" mvn --batch-mode --quiet checkstyle:check package
