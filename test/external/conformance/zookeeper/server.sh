#!/bin/bash
# Takes the place of `java ... QuorumPeerMain zoo.cfg` and of `zkServer.sh start-foreground zoo.cfg`.
sets=(--set reconfigEnabled=false --set clientPortAddress=127.0.0.1)
for argument in "$@" $ZOOKEEPER_PROPERTIES; do
  case $argument in
    -Djava.security.auth*) [ -s "${argument#*=}" ] && sets+=(--set "${argument#-D}") ;;
    -Dzookeeper.Digest* | -Dzookeeper.extendedTypesEnabled=* | -Dznode.*) sets+=(--set "${argument#-D}") ;;
  esac
done
exec "$MILLRACE_BUN" "$MILLRACE_MAIN" zookeeper --log-level warn "${sets[@]}" "${@: -1}" >/dev/null
