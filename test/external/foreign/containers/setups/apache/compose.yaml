# In the style of apache/kafka: three nodes with a dynamic quorum, a mounted config and a JAAS file.
x-node: &node
  image: ${IMAGE}
  healthcheck:
    test: /opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:19092
    interval: 1s
    retries: 120
x-environment: &environment
  CLUSTER_ID: q1Sh-9_ISia_zwGINzRvyQ
  STORAGE_FORMAT_ARGS: >-
    --initial-controllers
    1@kafka-1:9093:AAAAAAAAAAEAAAAAAAAAAQ,2@kafka-2:9093:AAAAAAAAAAIAAAAAAAAAAg,3@kafka-3:9093:AAAAAAAAAAMAAAAAAAAAAw
  KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: kafka-1:9093,kafka-2:9093,kafka-3:9093
  KAFKA_OPTS: -Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf
  KAFKA_HEAP_OPTS: -Xmx512m
  KAFKA_CREATE_TOPICS: orders:6:3,settings:1:3:compact

services:
  kafka-1:
    <<: *node
    ports: ["127.0.0.1:29094:9094"]
    volumes:
      - data-1:/var/lib/kafka/data
      - &config ./server.properties:/mnt/shared/config/server.properties:ro
      - &jaas ./jaas.conf:/etc/kafka/secrets/jaas.conf:ro
    environment:
      <<: *environment
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: CONTROLLER://kafka-1:9093,INTERNAL://kafka-1:19092,HOST://127.0.0.1:29094
  kafka-2:
    <<: *node
    command: /etc/kafka/docker/run
    ports: ["127.0.0.1:39094:9094"]
    volumes: [data-2:/var/lib/kafka/data, *config, *jaas]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: CONTROLLER://kafka-2:9093,INTERNAL://kafka-2:19092,HOST://127.0.0.1:39094
  kafka-3:
    <<: *node
    ports: ["127.0.0.1:49094:9094"]
    volumes: [data-3:/tmp/kraft-combined-logs, *config, *jaas]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 3
      KAFKA_LOG_DIRS: /tmp/kraft-combined-logs
      KAFKA_ADVERTISED_LISTENERS: CONTROLLER://kafka-3:9093,INTERNAL://kafka-3:19092,HOST://127.0.0.1:49094

volumes:
  data-1:
  data-2:
  data-3:
