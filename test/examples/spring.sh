#!/usr/bin/env bash
# test/examples/spring.sh DIR: copies the Spring examples, installs the starter from its jar, lints and builds
# the examples, and links them into DIR. The build is repeated only after one of its files has changed.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/../.."
export MAVEN_OPTS="${MAVEN_OPTS:-} -XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
files=$(find clients/spring/{run,pom.xml,src/main} examples/spring -name target -prune -o -type f -print | LC_ALL=C sort)

# shellcheck disable=SC2016,SC2086 # scripts/tools expands the command, and each word is a file
built=$(scripts/tools run spring-examples '
	tar -C examples/spring --exclude=target -cf - . | tar -C "$1" -xf -
	clients/spring/run dist "$1/dist"
	cd "$1"
	starter=dist/outrider-spring-boot-starter-0.1.0
	mvn --batch-mode --quiet --non-recursive install:install-file -Dfile="$starter.jar" -DpomFile="$starter.pom"
	mvn --batch-mode --no-transfer-progress checkstyle:check verify' $files)
ln -s "$built"/* "$1"
