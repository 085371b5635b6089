# Sourced by .ci/run: runs steps and reports their results.

logs="$(mktemp -d)"
results="$logs/results" # a line a step: passed, failed, seconds, name
touch "$results"

# Ends the lanes and what still runs in them, and keeps the outputs when something failed.
finish() {
  local pid
  for pid in $(jobs -p) $(cat "$logs"/running-* 2>/dev/null); do kill "$pid" 2>/dev/null; done
  [ "${failed:-1}" -gt 0 ] || rm -rf "$logs"
}
trap finish EXIT
trap 'exit 130' INT TERM HUP

say() { printf '\n== %s\n' "$*"; }

# reasons LOG: each failed test with the beginning of its error, for whoever sees the end of the output alone.
# `bun test` says the error before the name, and a time that ran out behind it; the conformance run says "missed".
reasons() {
  local found
  found=$(awk '
    /\.ts:$/ { file = $0; repeated = 0 }
    /^[0-9]+ tests? failed:$/ { repeated = 1 } # the summary, all failures together
    /^\(pass\)|^\(skip\)|\.ts:$/ { count = place = told = 0 }
    /^error: |^[A-Za-z]*Error: / { told = 1 }
    told && place == 0 && /^ +at / { lines[count++] = $0; place = 1 }
    told && place == 0 && count < 12 && !/^$/ { lines[count++] = $0 }
    /^\(fail\)/ && !repeated {
      print file " " $0
      for (at = 0; at < count; at++) print "    " lines[at]
      count = place = told = 0
    }
    /^  \^ |^   (missed|broken): / { print }
  ' "$1" | cut -c1-240 | head -60)
  # A program that is no test, or that ended before it could name one.
  [ -n "$found" ] || found=$(tail -15 "$1" | cut -c1-240)
  sed 's/^/  /' <<<"$found"
}

# The file that holds what a step said.
log_of() { echo "$logs/${1//[^A-Za-z0-9]/-}.txt"; }

# The CPU time of a shell's finished children.
cpu_seconds() { awk -v ticks="$(getconf CLK_TCK)" '{ printf "%d", ($16 + $17) / ticks }' "/proc/$1/stat"; }

# Only against hanging: on a busy machine a step takes several times as long as on an idle one.
STEP_SECONDS_MAX=$(gate_size 3000 5400 43200)

is_selected() { [[ "$1" == *"$only"* && "$1" != "$except" ]]; }

# step NAME COMMAND...: runs it, shows what it said, and notes what `bun test` counted.
# No step is repeated. Only a download or the start of a third-party server is, by test/support/programs/retry.ts.
step() {
  local name="$1" log begun=$SECONDS lane=$BASHPID code cpu passes fails
  shift
  is_selected "$name" || return
  log="$(log_of "$name")"
  if ! mkdir "$log.taken" 2>/dev/null; then
    [ -d "$log.taken" ] || give_up "$name"
    return # Another lane has taken it.
  fi
  echo "-- $name: begins"
  cpu=$(cpu_seconds "$lane")
  timeout --kill-after=20 "$STEP_SECONDS_MAX" "$@" >"$log" 2>&1 &
  echo $! >"$logs/running-$BASHPID"
  wait $!
  code=$?
  rm "$logs/running-$BASHPID"
  passes=$(sed -n 's/^ *\([0-9][0-9]*\) pass$/\1/p' "$log" | tail -1)
  fails=$(sed -n 's/^ *\([0-9][0-9]*\) fail$/\1/p' "$log" | tail -1)
  if [ -z "$passes" ]; then
    # Not a run of `bun test`, or one that died before its summary: it counts as one.
    passes=$((code == 0 ? 1 : 0))
    fails=$((code == 0 ? 0 : 1))
  elif [ "$code" -ne 0 ] && [ "${fails:-0}" -eq 0 ]; then
    fails=1
  elif [ "$passes" -eq 0 ] && [ "${fails:-0}" -eq 0 ]; then
    echo "this step ran no test: install what it says it needs" >>"$log"
    fails=1
  fi
  [ "$code" -eq 124 ] && echo "ended: it took more than $STEP_SECONDS_MAX s" >>"$log"
  {
    flock 9
    say "$name"
    cat "$log"
    echo "-- $name: $passes passed, ${fails:-0} failed, $((SECONDS - begun)) s, $(($(cpu_seconds "$lane") - cpu)) s of CPU"
    echo "$passes ${fails:-0} $((SECONDS - begun)) $name" >>"$results"
  } 9>"$logs/shown" || give_up "$name"
}

# Ends the lane, because the summary would count a step without a result as neither passed nor failed.
give_up() {
  echo "-- $1: cannot write to $logs; check that its disk has free space"
  lost_lanes=$((lost_lanes + 1))
  [ "$BASHPID" -eq $$ ] && report_and_exit
  exit 1
}

lanes=()
lost_lanes=0

# lane COMMAND...: runs steps in the background. Its exit code says only whether it reached its end.
lane() {
  { "$@"; exit 0; } &
  lanes+=($!)
}

wait_for_lanes() {
  local pid
  for pid in "${lanes[@]}"; do wait "$pid" || lost_lanes=$((lost_lanes + 1)); done
  lanes=()
}

# Prints the summary, and exits with code 1 if a step failed.
report_and_exit() {
  local passes fails seconds name
  passed=0 failed=$lost_lanes times=()
  while read -r passes fails seconds name; do
    passed=$((passed + passes)) failed=$((failed + fails))
    times+=("$name $seconds")
  done <"$results"
  echo
  cat "$logs"/*.txt 2>/dev/null | sed -n '/^skipped: /p' | sort -u
  [ -z "$except" ] || echo "left out by MILLRACE_EXCEPT: $except"
  (IFS=,; echo "seconds: ${times[*]+"${times[*]}"}; $SECONDS in all")
  while read -r _ fails _ name; do
    [ "$fails" -eq 0 ] || { echo "failed: $name"; reasons "$(log_of "$name")"; }
  done <"$results"
  [ "$lost_lanes" -eq 0 ] || echo "failed: a lane ended early, so some steps have no result"
  (cd "$logs" && grep -asH '^retried: ' -- *.txt | cut -c1-240)
  [ "$failed" -eq 0 ] || echo "whole outputs: $logs"
  echo "$passed passed, $failed failed"
  exit $((failed > 0))
}

stop_on_failure() {
  [ "$lost_lanes" -eq 0 ] && awk '$2 > 0 { exit 1 }' "$results" && return
  say "a step failed, so the remaining steps do not run"
  report_and_exit
}

# Applies to a selection of steps, too.
check_skips() {
  local name outputs=()
  while read -r _ _ _ name; do outputs+=("$(log_of "$name")"); done <"$results"
  only="" step "unlisted skips" npm test --silent -- --check-skips "${outputs[@]}"
}
