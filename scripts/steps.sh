# shellcheck shell=bash
# Runs the steps of the gate and of the soak, and reports the time of each. To be sourced. The step NAME is the function step_NAME.

# With CI set, a test whose prerequisite is missing fails instead of skipping.
export CI=true CGO_ENABLED=0 MAKEFLAGS=--no-print-directory
# Scripts that call go share the build cache with make.
GOFLAGS=$(make goflags)
export GOFLAGS
# These select a part of a test or another server, so one that is left in the caller's shell would hide checks.
unset CHRONIK_SEED CHRONIK_SEEDS CHRONIK_FROM CHRONIK_BUG CHRONIK_RECORD CHRONIK_SCALE CHRONIK_PROFILE CHRONIK_SPEED CHRONIK_BOOTSTRAP KILLS FRAMEWORKS SERVER PROBE SKIP TESTFLAGS RACE_IN

results=$(mktemp -d)
trap 'rm -rf "$results"' EXIT
export CHRONIK_LEFT_OUT=$results/left-out

# select_steps KNOWN [NAME...]: sets `selected` to the names, or to all of KNOWN without any.
select_steps() {
  local known=$1 name
  shift
  read -ra selected <<<"${*:-$known}"
  for name in "${selected[@]}"; do
    if [[ " $known " != *" $name "* ]]; then
      echo "there is no part '$name'; choose from: $known" >&2
      exit 2
    fi
  done
}

# run_steps NAME...: runs those that are selected. A step ends at its first failing command; the next steps still run.
# Never call it in a condition or before && or ||, where bash ignores set -e.
run_steps() {
  local name began code
  for name; do
    [[ " ${selected[*]} " == *" $name "* ]] || continue
    printf '\n== %s\n' "$name"
    began=$SECONDS
    set +e
    (
      set -e
      "step_${name//-/_}"
    ) </dev/null
    code=$?
    set -e
    echo "$code $((SECONDS - began))" >"$results/$name"
  done
}

# run_beside COMPUTING WAITING: runs two lists of steps at once, the first at the lowest priority. Its output is printed when both have ended.
# A pipeline instead of a background job, so that Ctrl-C ends both sides.
run_beside() {
  local first second
  read -ra first <<<"$1"
  read -ra second <<<"$2"
  {
    renice -n 19 -p "$BASHPID" >/dev/null
    run_steps "${first[@]}" >"$results/output" 2>&1
  } | run_steps "${second[@]}"
  cat "$results/output"
}

# report: prints the checks that tests have left out and a line for each selected step, and fails unless all of them ran and passed.
report() {
  local name code seconds verdict failed=0
  [ ! -f "$CHRONIK_LEFT_OUT" ] || { printf '\n== not checked in this run\n' && sort -u "$CHRONIK_LEFT_OUT"; }
  echo
  for name in "${selected[@]}"; do
    code=none seconds=0 verdict=ok
    [ ! -f "$results/$name" ] || read -r code seconds <"$results/$name"
    [ "$code" = 0 ] || verdict=FAILED failed=$((failed + 1))
    printf '%-20s %5d s  %s\n' "$name" "$seconds" "$verdict"
  done
  printf '%-20s %5d s\n%d passed, %d failed\n' total "$SECONDS" $((${#selected[@]} - failed)) "$failed"
  [ "$failed" = 0 ]
}
