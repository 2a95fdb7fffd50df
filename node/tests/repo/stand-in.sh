#!/usr/bin/env bash
# Stands in for the programs that deploy/test starts, and appends each call to $CALLS. A call that matches the regular expression
# $FAIL fails, and one that matches $HANG waits with a lock on $CALLS.
call="${0##*/} $*"
echo "$call" >>"$CALLS"
if [[ ${HANG:-} && $call =~ $HANG ]]; then exec flock "$CALLS" sleep 120; fi
if [[ ${FAIL:-} && $call =~ $FAIL ]]; then
  while [[ ${HANG:-} ]] && flock --nonblock "$CALLS" true; do sleep 0.05; done
  exit 1
fi
[[ $call != 'cargo build'* ]] || echo "${COMPILER_OUTPUT:-}" >&2
