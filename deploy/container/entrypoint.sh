#!/bin/bash
# The image's entry point. It takes a Millrace command, flags for `serve`, or any other program.
# It needs bash, because dash drops variables with a dot or a hyphen in their name.
case "${1-}" in
  # `groups` is also a program of coreutils.
  -h | --help | --version | groups) exec millrace "$@" ;;
  "" | -*) set -- serve "$@" ;;
esac
if [ "$1" = serve ]; then
  shift
  . /usr/local/lib/millrace/kafka_image.sh
  start_node "$@"
fi
case "$1" in */*) exec "$@" ;; esac
command -v "$1" >/dev/null && exec "$@"
exec millrace "$@"
