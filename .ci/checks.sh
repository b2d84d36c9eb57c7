# What .ci/run and .ci/full share. Their arguments are the names of the checks to run, and none means all.
set -uo pipefail
script=.ci/$(basename "$0")
CDPATH='' cd "$(dirname "$0")/.." || exit

# With -trimpath, copies of the workbook share its build cache. Fewer garbage collections make the compiler faster.
export GOTOOLCHAIN=local GOWORK=off GOFLAGS=-trimpath GOGC=400 MAKEFLAGS=--no-print-directory

names=$(awk '$1 == "check" { print $2 }' "$script" | xargs)
chosen=${*:-$names}
failed=

for name in $chosen; do
	if [[ " $names " != *" $name "* ]]; then
		echo "there is no check $name; choose from: $names" >&2
		exit 2
	fi
done

# check NAME COMMAND... runs the command if the check is chosen, and notes a failure.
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

# report fails if a check has.
report() {
	if [ -n "$failed" ]; then
		echo "== FAILED after $SECONDS s. To repeat the checks that failed: $script$failed"
		return 1
	fi
	echo "== passed in $SECONDS s"
}

# with_browser COMMAND... first installs a browser, unless there is one.
with_browser() {
	if ! has_browser && ! { as_root apt-get update -qq && as_root apt-get install -qq chromium > /dev/null; }; then
		echo "These tests need a browser. Install Chromium or Chrome, and run them again."
		return 1
	fi
	"$@"
}

has_browser() {
	command -v chromium chromium-browser google-chrome > /dev/null || [ -d "/Applications/Google Chrome.app" ]
}

as_root() {
	if [ "$(id -u)" = 0 ]; then
		"$@"
	else
		sudo -n "$@"
	fi
}

trap 'exit 130' INT # or Ctrl-C would end only one check
