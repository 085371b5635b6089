#!/bin/bash
# `cub kafka-ready` and `ub kafka-ready` of Confluent's images: waits until enough brokers are registered.
fail() {
  echo "${0##*/}: $1" >&2
  exit 1
}
usage="usage: ${0##*/} kafka-ready BROKERS SECONDS [-b HOST:PORT] [-c FILE]"
[ "${1-}" = kafka-ready ] || fail "only kafka-ready exists in this image; wait for other services with nc -z or curl"
shift
flags=() numbers=()
while [ $# -gt 0 ]; do
  case $1 in
    --*=*) set -- "${1%%=*}" "${1#*=}" "${@:2}"; continue ;;
    -b | --bootstrap[-_]*) flags+=(--bootstrap-server "${2-}"); shift ;;
    -c | --config) flags+=(--command-config "${2-}"); shift ;;
    -s | --security*) shift ;; # It only picks a listener from ZooKeeper.
    -z | --zookeeper*) fail "there is no ZooKeeper mode: replace $1 with -b HOST:PORT" ;;
    "" | *[!0-9]*) fail "$usage" ;;
    *) numbers+=("$1") ;;
  esac
  shift
done
[ ${#numbers[@]} -eq 2 ] || fail "$usage"
while :; do
  left=$((numbers[1] - SECONDS))
  output=$(timeout $((left > 1 ? left : 1)) millrace broker-api-versions "${flags[@]}" 2>&1)
  found=$(grep -c '(id: .*isFenced: false' <<<"$output")
  [ "$found" -ge "${numbers[0]}" ] && exit 0
  [ $SECONDS -lt "${numbers[1]}" ] || fail "$found of ${numbers[0]} brokers are ready. $(grep '^millrace:' <<<"$output")"
  sleep 0.2
done
