#!/bin/sh
command=topics
. "$(dirname "$0")/command.sh"
