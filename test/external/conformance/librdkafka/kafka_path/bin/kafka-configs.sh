#!/bin/sh
command=configs
. "$(dirname "$0")/command.sh"
