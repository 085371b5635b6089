# Shared by the nodes and the jobs: turns the mounted secrets into /run/millrace/client.properties.
set -euo pipefail
umask 077
# A container's first process gets only the signals that it handles.
trap 'exit 143' TERM
client_file=/run/millrace/client.properties

fail() { echo "millrace: $*" >&2; exit 1; }

# Argo CD also runs upgrade hooks at the first install, when the service does not exist yet.
exit_at_first_install() { [[ $IS_INSTALL != true ]] || getent hosts "${BOOTSTRAP%:*}" >/dev/null || exit 0; }

# Prints a user's password, escaped for a JAAS string inside a properties file.
password_of() {
  local LC_ALL=C password
  password=$(<"/etc/millrace/sasl/$1")
  [[ $password =~ ^[[:print:]]+$ ]] || fail "the password of $1 in the SASL secret must be one line of ASCII"
  sed -e 's/[\\"]/\\&/g' -e 's/\\/\\\\/g' <<<"$password"
}

# Millrace reads the key and the chain from one file, and reloads it when it is replaced.
# Its arguments are the secret's folder and the file's name.
write_keystore() {
  local pem file=/run/millrace/$2
  pem=$(cat "/etc/millrace/$1/tls.key" && echo && cat "/etc/millrace/$1/tls.crt") || return
  [[ -e $file && $pem == "$(<"$file")" ]] && return
  echo "$pem" >"$file.new" && mv "$file.new" "$file"
}

tls_properties=
if [[ $PROTOCOL == *SSL ]]; then
  for name in tls.crt tls.key ca.crt; do
    [[ -s /etc/millrace/tls/$name ]] || fail "the TLS secret needs the key $name"
  done
  write_keystore tls keystore.pem
  tls_properties='ssl.keystore.type=PEM
ssl.keystore.location=/run/millrace/keystore.pem
ssl.truststore.type=PEM
ssl.truststore.location=/etc/millrace/tls/ca.crt'
fi

login=
if [[ $PROTOCOL == SASL_* ]]; then
  [[ -e /etc/millrace/sasl/admin ]] || fail "the SASL secret needs the key admin, with the password that the nodes use"
  admin_password=$(password_of admin)
  login="org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" password=\"$admin_password\""
fi

cat >"$client_file" <<END
bootstrap.servers=$BOOTSTRAP
security.protocol=$PROTOCOL
$tls_properties
${login:+sasl.mechanism=PLAIN
sasl.jaas.config=$login;}
END
