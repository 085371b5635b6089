#!/usr/bin/env bash
# The commands of README.md and docs/operate/security.md on one machine, and clients on another. Runs in network, mount and
# process namespaces of its own:  secured.sh WORK STORY MILLRACE...
set -eu -o pipefail
cd "$1"
story=$2
shift 2
command=("$@")
millrace() { timeout 120 "${command[@]}" "$@"; }
trap 'tail -n 15 node-*.log' ERR
set -E

printf '127.0.0.1 localhost\n::1 localhost\n10.9.0.1 broker.example broker\n' > hosts
mount --bind hosts /etc/hosts
ip link set lo up
unshare --net sleep infinity &
client=$!
while [ "$(readlink /proc/$client/ns/net)" = "$(readlink /proc/self/ns/net)" ]; do sleep 0.01; done
elsewhere() { nsenter --target $client --net timeout 120 "$@"; }
ip link add here type veth peer name there netns $client
ip address add 10.9.0.1/24 dev here
ip link set here up
elsewhere sh -c 'ip link set lo up && ip address add 10.9.0.2/24 dev there && ip link set there up'

# serve NUMBER FLAGS...
serve() {
  "${command[@]}" serve "${@:2}" > "node-$1.log" 2>&1 &
  until grep -qs '^millrace ready' "node-$1.log"; do kill -0 $!; sleep 0.05; done
}

# kcat, which verifies host names: admin BOOTSTRAP FLAGS...
admin() {
  elsewhere kcat -b "$1" -X security.protocol=SASL_SSL -X sasl.mechanism=PLAIN -X sasl.username=admin \
    -X "sasl.password=$(sed -n 's/.*password\\="\([^"]*\)".*/\1/p' secure/client.properties)" \
    -X ssl.ca.location=secure/ca.pem -X ssl.endpoint.identification.algorithm=https -X message.timeout.ms=20000 "${@:2}"
}
advertised() { admin "$1" -L | sed -n 's/.* at \([^ ]*\).*/\1/p' | sort | xargs; }
remote() { elsewhere "${command[@]}" "${@:2}" --bootstrap-server "$1" --command-config secure/client.properties; }

case $story in
  name)
    millrace secure --host broker.example > /dev/null
    serve 1
    millrace topics --create --topic events > /dev/null
    advertised broker.example:9092
    echo one | admin broker.example:9092 -P -t events
    # By address, and so without a name in the handshake.
    echo two | remote 10.9.0.1:9092 produce --topic events
    remote broker.example:9092 consume --topic events --from-beginning --exit-at-end
    ;;
  join | join-unresolved)
    millrace secure --host "$([ "$story" = join ] && echo broker.example || echo unknown.example)" > /dev/null
    serve 1
    serve 2 --dir data2 --port 9192 --join 127.0.0.1:9092
    serve 3 --dir data3 --port 9292 --join 127.0.0.1:9092
    millrace topics --create --topic events --partitions 3 --replication-factor 3 > /dev/null
    remote 10.9.0.1:9092 broker-api-versions | sed -n 's/ (id.*//p' | sort | xargs
    for partition in 0 1 2; do echo $partition | remote 10.9.0.1:9092 produce --topic events --partition $partition; done
    remote 10.9.0.1:9092 consume --topic events --from-beginning --exit-at-end | sort
    ;;
esac
