# Adds this pod's own properties to the shared ones, and starts the node. Its arguments are flags of `serve`.
id=${POD_NAME##*-}
host=$POD_NAME.$NODES_DOMAIN
roles=broker
listeners=CLIENT://:9092,INTERNAL://:9091
advertised=CLIENT://$host:9092,INTERNAL://$host:9091

if ((id < CONTROLLERS)); then
  roles+=,controller
  listeners+=,CONTROLLER://:9093
  advertised+=,CONTROLLER://$host:9093
  [[ -z ${ZOOKEEPER_PORT:-} ]] || set -- "$@" --zookeeper-port "0.0.0.0:$ZOOKEEPER_PORT"
fi

if [[ -n ${EXTERNAL_HOST:-} ]]; then
  port=9094
  [[ -z ${FIRST_NODE_PORT:-} ]] || port=$((FIRST_NODE_PORT + id))
  [[ $EXTERNAL_HOST != *:* ]] || EXTERNAL_HOST=[$EXTERNAL_HOST]
  listeners+=,EXTERNAL://:9094
  advertised+=,EXTERNAL://$EXTERNAL_HOST:$port
fi

{
  cat /etc/millrace/config/server.properties
  printf '%s\n' "node.id=$id" "process.roles=$roles" "listeners=$listeners" "advertised.listeners=$advertised"
  echo "$tls_properties"
  [[ ! -e /run/millrace/rack ]] || echo "broker.rack=$(</run/millrace/rack)"
  if [[ -n $login ]]; then
    users=
    for path in /etc/millrace/sasl/*; do
      password=$(password_of "${path##*/}")
      users+=" \"user_${path##*/}\"=\"$password\""
    done
    # Only the nodes' own user can authenticate on the listeners between nodes.
    for name in internal controller; do
      echo "listener.name.$name.plain.sasl.jaas.config=$login user_admin=\"$admin_password\";"
    done
    for name in client ${EXTERNAL_HOST:+external}; do
      echo "listener.name.$name.plain.sasl.jaas.config=$login$users;"
    done
  fi
} >/run/millrace/server.properties

# Kubernetes updates a mounted secret in place when the certificate is renewed.
if [[ $PROTOCOL == *SSL ]]; then
  while sleep 10; do write_keystore || true; done &
fi

umask 022
exec millrace serve --from-environment --config /run/millrace/server.properties "$@"
