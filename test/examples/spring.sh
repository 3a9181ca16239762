#!/usr/bin/env bash
# test/examples/spring.sh DIR: copies the Spring examples into DIR, lints them and builds them.
set -euo pipefail

cp -R "$(dirname "${BASH_SOURCE[0]}")/../../examples/spring/." "$1"
export MAVEN_OPTS="${MAVEN_OPTS:-} -XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
mvn --batch-mode --no-transfer-progress --file "$1" checkstyle:check package
