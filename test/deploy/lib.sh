# shellcheck shell=bash
# Helpers for the deployment checks, which run in the repository's root.

scratch=$(mktemp -d)
export CGO_ENABLED=0
unset OUTRIDER_DB OUTRIDER_CONFIG OUTRIDER_SERVER

fail() {
	echo "FAIL: $*" >&2
	tail -n 15 "$scratch"/*.log >&2 || true
	exit 1
}

# expect DESCRIPTION WANTED ACTUAL
expect() {
	[ "$2" = "$3" ] || fail "$1: got '$3', want '$2'"
	echo "ok: $1"
}

# eventually COMMAND... repeats a command until it succeeds.
eventually() {
	local deadline=$((SECONDS + 240))
	until "$@" >"$scratch/attempt.log" 2>&1; do
		((SECONDS < deadline)) || fail "timed out: $*"
		sleep 1
	done
}

# use_tools NAME PACKAGE... installs conda-forge packages once, and adds them to PATH.
use_tools() {
	local prefix=$PWD/.servers/tools/$1
	[ -d "$prefix/bin" ] || micromamba create -y -q -p "$prefix" --override-channels -c conda-forge "${@:2}"
	PATH=$prefix/bin:$PATH
}

# Stops this shell's background jobs and removes its files.
clean_up() {
	jobs -p | xargs -r kill -KILL 2>/dev/null || true
	wait 2>/dev/null
	rm -rf "$scratch"
}
