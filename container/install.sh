#!/bin/sh
# Lays out the image like apache/kafka, confluentinc/cp-kafka and bitnami/kafka. It runs once, during the build.
set -eu
lib=/usr/local/lib/millrace

# The same user id as in apache/kafka and cp-kafka, so that their volumes can be used.
useradd --uid 1000 --create-home millrace

# A new volume takes the mode of its mount point, and the container may run as any user.
install -d -m 777 -o millrace /var/lib/millrace /var/lib/kafka /var/lib/kafka/data \
  /bitnami /bitnami/kafka /bitnami/kafka/data

mkdir -p /opt/kafka/bin /opt/bitnami/kafka/bin
while read -r name; do
  for link in "/opt/kafka/bin/$name.sh" "/opt/bitnami/kafka/bin/$name.sh" "/usr/bin/$name" "/usr/bin/$name.sh"; do
    ln -s "$lib/kafka-script.sh" "$link"
  done
done <"$lib/names.txt"
