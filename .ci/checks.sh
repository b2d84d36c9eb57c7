# Shared code for .ci/run and .ci/full. Both take the names of the checks to run, and run all of them by default.
set -uo pipefail
script=.ci/$(basename "$0")
CDPATH='' cd "$(dirname "$0")/.." || exit

# With -trimpath, copies of the workbook share its build cache. Fewer garbage collections make the compiler faster.
export GOTOOLCHAIN=local GOWORK=off GOFLAGS=-trimpath GOGC=400 MAKEFLAGS=--no-print-directory

names=$(awk '$1 == "check" || $1 == "check_aside" { print $2 }' "$script" | xargs)
chosen=${*:-$names}
failed=
aside=() # the names of the checks that run in the background, indexed by process ID

for name in $chosen; do
	if [[ " $names " != *" $name "* ]]; then
		echo "there is no check $name; choose from: $names" >&2
		exit 2
	fi
done

# check NAME COMMAND... runs the command if the check was selected, and records whether it failed.
check() {
	local name=$1 began=$SECONDS result=ok
	shift
	[[ " $chosen " == *" $name "* ]] || return 0

	echo "== $name: $*"
	if ! "$@" < /dev/null; then
		result=FAILED
		failed="$failed $name"
	fi
	echo "== $name: $result, $((SECONDS - began)) s"
}

# check_aside runs a CPU-bound check in the background at low priority, using the time that the later checks spend
# waiting for clusters.
check_aside() {
	set -m # start a process group, so that the trap can kill all of the check's processes
	(
		failed=
		check "$1" nice -n 19 "${@:2}"
		[ -z "$failed" ]
	) > "$logs/$1" 2>&1 &
	aside[$!]=$1
	set +m
}

# report waits for the background checks and prints a summary. It fails if any check failed.
report() {
	for pid in "${!aside[@]}"; do
		wait "$pid" || failed="$failed ${aside[pid]}"
		cat "$logs/${aside[pid]}"
		unset 'aside[pid]'
	done

	if [ -n "$failed" ]; then
		echo "== FAILED after $SECONDS s. To repeat the checks that failed: $script$failed"
		return 1
	fi
	echo "== passed in $SECONDS s"
}

# with_packages COMMAND... waits for netcat, the browsers or Wine to be installed, and then runs the command.
with_packages() {
	if ! wait "$installer"; then
		cat "$logs/installer"
		echo "These tests need more programs. Install the packages listed above, and then run the tests again."
		return 1
	fi
	"$@"
}

install_packages() {
	local missing=()
	if [[ " $chosen " == *" book "* ]]; then
		has nc || missing+=(netcat-openbsd)
	fi
	if [[ " $chosen " == *" browser"* ]]; then
		has chromium chromium-browser google-chrome || [ -d "/Applications/Google Chrome.app" ] || missing+=(chromium)
	fi
	if [[ " $chosen " == *" browsers "* ]]; then
		has firefox-esr firefox || missing+=(firefox-esr)
		has WebKitWebDriver || missing+=(webkit2gtk-driver)
		has Xvfb || missing+=(xvfb)
	fi
	if [[ " $chosen " == *" wine "* ]]; then
		has /usr/lib/wine/wine64 || missing+=(wine64)
		has ld || missing+=(binutils)
	fi
	[ ${#missing[@]} != 0 ] || return 0

	echo "missing Debian packages: ${missing[*]}"
	[ -n "${CI-}" ] || [ "$(id -u)" = 0 ] || return 1 # leave a contributor's machine alone
	as_root apt-get update -qq && as_root apt-get install -qq "${missing[@]}"
}

# has PROGRAM... succeeds if any of the programs is installed.
has() {
	command -v "$@" > /dev/null
}

as_root() {
	if [ "$(id -u)" = 0 ]; then
		"$@"
	else
		sudo -n "$@"
	fi
}

logs=$(mktemp -d)
trap 'exit 130' INT # otherwise Ctrl-C would only stop the current check
trap 'for pid in "${!aside[@]}"; do kill -- "-$pid"; done; rm -rf "$logs"' EXIT

install_packages < /dev/null > "$logs/installer" 2>&1 & # slow, but uses little CPU time
installer=$!
