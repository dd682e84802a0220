#!/bin/sh
# Runs its arguments as the main process of a container, and passes signals on. Exit code 2 of "quorate start" means
# that the node cannot safely continue. Docker's restart policies cannot exclude an exit code, so this script then
# waits until the container is stopped. "docker exec" still works, for example for "quorate rebuild".
case " $* " in
  *" start "*) ;;
  *) exec "$@" ;;
esac

trap 'signaled=1 stopping=1; kill -TERM $! 2>/dev/null' TERM
trap 'signaled=1 stopping=1; kill -INT $! 2>/dev/null' INT
trap 'signaled=1; kill -HUP $! 2>/dev/null' HUP
"$@" &

# A signal ends "wait" early, with a code above 128.
while
  signaled=
  wait $!
  code=$?
  [ -n "$signaled" ] && [ "$code" -gt 128 ]
do :; done

if [ "$code" -eq 2 ] && [ -z "$stopping" ]; then
  trap '' HUP
  echo 'quorate: the node stays down: check its log and its disk, then restart the container' >&2
  while [ -z "$stopping" ]; do sleep 1; done
fi
exit "$code"
