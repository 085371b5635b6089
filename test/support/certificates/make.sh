#!/usr/bin/env bash
# Makes the keys and certificates of the tests anew. They protect nothing.
set -eu
cd "$(dirname "$0")"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
touch "$work/index"
cat > "$work/ca.cnf" <<END
[ca]
default_ca = a
[a]
database = $work/index
new_certs_dir = $work
rand_serial = yes
default_md = sha256
policy = any
unique_subject = no
[any]
commonName = supplied
organizationName = optional
organizationalUnitName = optional
[authority]
basicConstraints = critical,CA:TRUE
[here]
subjectAltName = DNS:localhost,IP:127.0.0.1,IP:::1
[server_only]
extendedKeyUsage = serverAuth
[elsewhere]
subjectAltName = DNS:elsewhere.example
END

key() {
  openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$work/$1.key" 2> /dev/null
}

# sign NAME SUBJECT EXTENSIONS [more flags]
sign() {
  openssl req -new -key "$work/$1.key" -subj "$2" -out "$work/$1.csr"
  openssl ca -batch -preserveDN -config "$work/ca.cnf" -extensions "$3" -startdate 20200101000000Z -enddate 21200101000000Z \
    -notext -in "$work/$1.csr" -out "$work/$1.crt" "${@:4}" 2> /dev/null
  cat "$work/$1.key" "$work/$1.crt" > "$1.pem"
}

key authority
sign authority "/CN=Millrace test authority" authority -selfsign -keyfile "$work/authority.key"
by_authority=(-keyfile "$work/authority.key" -cert "$work/authority.crt")
for name in server renewed client elsewhere; do key "$name"; done
sign server "/O=Example/OU=Brokers/CN=server" here "${by_authority[@]}"
sign renewed "/O=Example/OU=Brokers/CN=renewed" here "${by_authority[@]}"
sign client "/O=Example/OU=People/CN=alice" here "${by_authority[@]}"
sign elsewhere "/CN=elsewhere" elsewhere "${by_authority[@]}"
key stranger
sign stranger "/CN=stranger" here -selfsign -keyfile "$work/stranger.key"
key server_only
sign server_only "/CN=node" server_only -selfsign -keyfile "$work/server_only.key"
cp "$work/authority.crt" authority.pem
for name in issuing employee expired; do key "$name"; done
sign issuing "/CN=Millrace test issuing CA" authority "${by_authority[@]}"
cp "$work/issuing.crt" issuing.pem
sign employee "/CN=employee" here -keyfile "$work/issuing.key" -cert "$work/issuing.crt"
sign expired "/CN=expired" here "${by_authority[@]}" -enddate 20210101000000Z

openssl pkcs8 -topk8 -in "$work/server.key" -passout pass:secret -out "$work/locked.key"
cat "$work/locked.key" "$work/server.crt" > locked.pem
openssl pkcs12 -export -in server.pem -certfile authority.pem -passout pass:secret -out server.p12

cat authority.pem issuing.pem > "$work/issuers.pem"
openssl pkcs12 -export -legacy -in employee.pem -certfile "$work/issuers.pem" -passout pass:secret -out employee.p12
openssl pkcs12 -export -in employee.pem -certfile "$work/issuers.pem" -passout pass:secret -out employee_aes.p12

# What Java's people have: needs a Java.
for store in trusted.p12:PKCS12 trusted.jks:JKS; do
  rm -f "${store%:*}"
  keytool -importcert -noprompt -alias authority -file authority.pem -keystore "${store%:*}" -storetype "${store#*:}" \
    -storepass secret 2> /dev/null
done
legacy=(-importcert -noprompt -alias authority -file authority.pem -storetype PKCS12 -storepass secret)
rm -f trusted_rc2.p12 trusted_3des.p12
keytool -J-Dkeystore.pkcs12.legacy "${legacy[@]}" -keystore trusted_rc2.p12 2> /dev/null
keytool -J-Dkeystore.pkcs12.certProtectionAlgorithm=PBEWithSHA1AndDESede "${legacy[@]}" -keystore trusted_3des.p12 2> /dev/null
rm -f server.jks
keytool -importkeystore -srckeystore server.p12 -srcstorepass secret -srcalias 1 -destkeystore server.jks -deststoretype JKS \
  -deststorepass secret -destkeypass of-the-key 2> /dev/null

# Bouncy Castle writes BER with indefinite lengths.
mvn -q dependency:copy -Dartifact=org.bouncycastle:bcprov-jdk18on:1.78.1 -DoutputDirectory="$work"
bouncy=(-providerpath "$work"/bcprov-*.jar -providerclass org.bouncycastle.jce.provider.BouncyCastleProvider)
rm -f trusted_ber.p12 employee_ber.p12
keytool "${legacy[@]}" "${bouncy[@]}" -providername BC -keystore trusted_ber.p12 2> /dev/null
keytool -importkeystore "${bouncy[@]}" -srckeystore employee_aes.p12 -srcstorepass secret -destprovidername BC \
  -destkeystore employee_ber.p12 -deststoretype PKCS12 -deststorepass secret 2> /dev/null
