#!/bin/sh
# Some tests start Java programs of their own: CLASSPATH names their folder, libs/ beside bin/ has Kafka's jars.
libs=$(cd "$(dirname "$0")/.." && pwd)/libs
exec java -XX:-UsePerfData -Xmx256M -XX:TieredStopAtLevel=1 -cp "$CLASSPATH:$libs/*" "$@"
