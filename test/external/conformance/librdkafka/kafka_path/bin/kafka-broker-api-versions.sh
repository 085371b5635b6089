#!/bin/sh
command=broker-api-versions
. "$(dirname "$0")/command.sh"
