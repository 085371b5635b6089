#!/bin/sh
command=delete-records
. "$(dirname "$0")/command.sh"
