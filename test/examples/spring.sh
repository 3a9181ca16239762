#!/usr/bin/env bash
# test/examples/spring.sh DIR: copies the Spring examples into DIR, installs the starter from its jar,
# and lints and builds the examples.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
tar -C "$root/examples/spring" --exclude=target -cf - . | tar -C "$1" -xf -
"$root/clients/spring/run" dist "$1/dist"

cd "$1"
export MAVEN_OPTS="${MAVEN_OPTS:-} -XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
starter=dist/outrider-spring-boot-starter-0.1.0
mvn --batch-mode --quiet --non-recursive install:install-file -Dfile="$starter.jar" -DpomFile="$starter.pom"
mvn --batch-mode --no-transfer-progress checkstyle:check verify
