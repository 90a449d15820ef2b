# shellcheck shell=bash
# Runs and times the steps of CI, and summarizes them. The caller sets `work` to an empty folder.
: "${work:?}"
touch "$work"/{times,output,failures}

# Prints the seconds that all cores have been busy. Unlike `time`, this includes daemons, such as those of a cluster. It
# also includes whatever else runs on the machine.
busy_seconds() {
  awk -v ticks="$(getconf CLK_TCK)" '$1 == "cpu" { printf "%d\n", ($2 + $3 + $4 + $7 + $8) / ticks }' /proc/stat
}

print_time() {
  printf '%7d s wall %7d s CPU  %s\n' $((SECONDS - $2)) $(($(busy_seconds) - $3)) "$1"
}

first_cpu=$(busy_seconds)
# The verdict is not read from a file, which a full disk would leave empty.
verdict=0

# Usage: step NAME COMMAND...
step() {
  local name=$1 wall=$SECONDS cpu status
  shift
  cpu=$(busy_seconds)
  "$@" 2>&1 | tee "$work/step"
  status=${PIPESTATUS[0]}
  print_time "$name" "$wall" "$cpu" >>"$work/times"
  cat "$work/step" >>"$work/output"
  [ "$status" != 0 ] || return 0
  verdict=1
  # scripts/summary-reporter.ts names failed tests. For any other failure, show the lines before each error of make.
  grep -a '^failed: ' "$work/step" >>"$work/failures" && return
  echo "failed: $name exited with status $status:" >>"$work/failures"
  { grep -a -B 15 -E '^make(\[[0-9]+\])?: \*\*\* ' "$work/step" || tail -n 15 "$work/step"; } |
    sed 's/^/  /' >>"$work/failures"
}

# Prints the times, then every failure, and then the count of tests. Fails if a step has failed.
summarize() {
  printf '\nthe most expensive files of all steps:\n'
  grep -aE '^ *[0-9.]+ s wall +[0-9.]+ s CPU  ' "$work/output" | sort -k 4,4nr | head -n 20
  printf '\nthe steps:\n'
  cat "$work/times"
  print_time total 0 "$first_cpu"
  echo
  cat "$work/failures"
  awk -v failed="$(grep -ac '^failed: ' "$work/failures")" '/^[0-9]+ passed, [0-9]+ failed$/ { passed += $1 }
    END { printf "%d passed, %d failed\n", passed, failed }' "$work/output"
  return $verdict
}
