#!/usr/bin/env bash
# test/examples/spring.sh DIR: copies the Spring examples, installs the packages for this platform, lints and builds
# the examples, and links them into DIR. The build is repeated only after one of its files has changed.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/../.."
export MAVEN_OPTS="${MAVEN_OPTS:-} -XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
files=$(find clients/spring/{run,package-embedded,pom.xml,src/main} examples/spring -name target -prune -o -type f -print | LC_ALL=C sort)
OUTRIDER_BIN=$(scripts/program)
export OUTRIDER_BIN PLATFORMS=host

# shellcheck disable=SC2016,SC2086 # scripts/tools expands the command, and each word is a file
built=$(scripts/tools run spring-examples '
	tar -C examples/spring --exclude=target -cf - . | tar -C "$1" -xf -
	clients/spring/run dist "$1/dist"
	cd "$1"
	mkdir -p ~/.m2/repository
	cp -R dist/maven/. ~/.m2/repository
	rm -r dist
	mvn --batch-mode --no-transfer-progress -DskipTests checkstyle:check verify' $files "$OUTRIDER_BIN")
ln -s "$built"/* "$1"
