#!/usr/bin/env bash
# Stands in for every program that deploy/test starts, and appends each call to $CALLS. A call that matches the regular expression
# $FAIL fails, and one that matches $HANG records its process id and waits.
call="${0#"$PROJECT"/} $*"
echo "$call" >>"$CALLS"
if [[ ${HANG:-} && $call =~ $HANG ]]; then
  echo $$ >"$CALLS.pid"
  exec sleep 120
fi
if [[ ${FAIL:-} && $call =~ $FAIL ]]; then
  [[ ! ${HANG:-} ]] || timeout 60 sh -c "until [ -s '$CALLS.pid' ]; do sleep 0.05; done"
  exit 1
fi
case $call in
  'bin/node -p'*) echo "${NODE_MAJOR:-22}" ;;
  'bin/node --test'*)
    for word; do [[ $word != *.surface ]] || : >"${word#*=}"; done
    echo '# pass 1'
    ;;
  'node/console/run build') mkdir "$YUNBASE_CONSOLE_OUT" ;;
esac
