#!/bin/bash
# Every one of Kafka's script names is a link to this file.
name=${0##*/}
exec /usr/local/bin/millrace kafka-script "${name%.sh}" "$@"
