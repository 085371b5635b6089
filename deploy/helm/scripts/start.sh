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

[[ -z ${SERVES_REGISTRY:-} ]] || set -- "$@" --registry-port 8081 --registry-listener CLIENT

if [[ -n ${EXTERNAL_HOST:-} ]]; then
  port=9094
  [[ -z ${FIRST_NODE_PORT:-} ]] || port=$((FIRST_NODE_PORT + id))
  [[ $EXTERNAL_HOST != *:* ]] || EXTERNAL_HOST=[$EXTERNAL_HOST]
  listeners+=,EXTERNAL://:9094
  advertised+=,EXTERNAL://$EXTERNAL_HOST:$port
fi

if [[ -n ${HAS_EXTERNAL_TLS:-} ]]; then
  for name in tls.crt tls.key; do
    [[ -s /etc/millrace/external-tls/$name ]] || fail "the secret of external.tlsSecretName needs the key $name"
  done
  write_keystore external-tls external-keystore.pem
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

if ((id < CONTROLLERS)) && [[ -n ${ZOOKEEPER_PORT:-} && $* != *--zookeeper-config* ]]; then
  if [[ -n ${ALLOWS_ANONYMOUS_ZNODES:-} ]]; then
    echo sessionRequireClientSASLAuth=false
  elif [[ -n $login ]]; then
    # A JAAS file has one level of escapes less than a properties file.
    echo "Server { org.apache.zookeeper.server.auth.DigestLoginModule required$users; };" |
      sed 's/\\\\/\\/g' >/run/millrace/zoo.jaas
    printf '%s\n' java.security.auth.login.config=/run/millrace/zoo.jaas sessionRequireClientSASLAuth=true
  fi >/run/millrace/zoo.cfg
  [[ ! -s /run/millrace/zoo.cfg ]] || set -- "$@" --zookeeper-config /run/millrace/zoo.cfg
fi

if [[ $(</etc/millrace/config/maintenance) == *" $id "* ]]; then
  echo "millrace: this pod is in maintenance, and starts no node"
  BUN_BE_BUN=1 exec millrace -e 'process.on("SIGTERM", () => process.exit());
    const fetch = ({ url }) => new Response("maintenance", { status: url.endsWith("/livez") ? 200 : 503 });
    try { Bun.serve({ hostname: "::", port: 9644, fetch }); } catch { Bun.serve({ port: 9644, fetch }); }'
fi

# Volumes outlive a release. Under other voters, brokers' outdated copies of the metadata could win an election.
volume=/var/lib/millrace
reinstall="uninstall the release, which keeps the volumes, and install it with"
stored_id=$(sed -n 's/^cluster[.]id=//p' $volume/data/meta.properties 2>/dev/null || true)
data_file=
if [[ -e $volume/data ]]; then
  data_file=$(find $volume/data -mindepth 2 \( -name '*.log' -o -name '*.checkpoint' \) -size +0 -print -quit) ||
    [[ -n $data_file ]] || fail "$volume/data cannot be read: check the disk, and the user and group in podSecurityContext"
fi
if [[ -n $data_file ]]; then
  [[ ${stored_id:-$CLUSTER_ID} == "$CLUSTER_ID" ]] || fail "this volume has data of another cluster: $reinstall clusterId=$stored_id"
  [[ ! -e $volume/controllers || $(<$volume/controllers) == "$CONTROLLERS" ]] ||
    fail "this volume has data of another number of controllers: $reinstall controllers=$(<$volume/controllers)"
elif [[ ${stored_id:-$CLUSTER_ID} != "$CLUSTER_ID" ]]; then
  # The volume was only formatted, by an install that never formed a cluster.
  mv $volume/data "$(mktemp -d $volume/unused-XXXXXX)"
fi
if [[ ! -e $volume/controllers || $(<$volume/controllers) != "$CONTROLLERS" ]]; then
  echo "$CONTROLLERS" >$volume/controllers.new
  sync $volume/controllers.new && mv $volume/controllers.new $volume/controllers
fi
founders=$(seq -s , -f "${POD_NAME%-*}-%g.$NODES_DOMAIN:9644" 0 $(($(</etc/millrace/config/replicas) - 1)))

# Kubernetes updates a mounted secret in place when the certificate is renewed.
if [[ $PROTOCOL == *SSL ]]; then
  while sleep 10; do write_keystore tls keystore.pem || true; done &
fi
if [[ -n ${HAS_EXTERNAL_TLS:-} ]]; then
  while sleep 10; do write_keystore external-tls external-keystore.pem || true; done &
fi

exec millrace serve --from-environment --config /run/millrace/server.properties --founders "$founders" "$@"
