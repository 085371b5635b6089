# In the style of bitnami/kafka: a controller and two brokers that log in to each other, started by Bitnami's scripts.
x-environment: &environment
  KAFKA_KRAFT_CLUSTER_ID: abcdefghijklmnopqrstuv
  KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@controller:9093
  KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT,EXTERNAL:SASL_PLAINTEXT
  KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL: PLAIN
  KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: SCRAM-SHA-512
  KAFKA_CFG_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_CONTROLLER_PASSWORD: controller-secret
  KAFKA_INTER_BROKER_USER: brokers
  KAFKA_INTER_BROKER_PASSWORD: broker-secret
  KAFKA_CLIENT_USERS: app
  KAFKA_CLIENT_PASSWORDS: app-secret
x-broker: &broker
  <<: *environment
  KAFKA_CFG_PROCESS_ROLES: broker
  KAFKA_CFG_LISTENERS: INTERNAL://:9092,EXTERNAL://:9094
  KAFKA_CFG_DEFAULT_REPLICATION_FACTOR: 2
  KAFKA_CFG_MIN_INSYNC_REPLICAS: 2

services:
  controller:
    image: ${IMAGE}
    environment:
      <<: *environment
      KAFKA_CFG_NODE_ID: 0
      KAFKA_CFG_PROCESS_ROLES: controller
      KAFKA_CFG_LISTENERS: CONTROLLER://:9093
  broker-1:
    image: ${IMAGE}
    entrypoint: /opt/bitnami/scripts/kafka/entrypoint.sh
    command: /opt/bitnami/scripts/kafka/run.sh
    ports: ["127.0.0.1:19094:9094"]
    environment:
      <<: *broker
      KAFKA_CFG_NODE_ID: 1
      KAFKA_CFG_ADVERTISED_LISTENERS: INTERNAL://broker-1:9092,EXTERNAL://127.0.0.1:19094
  broker-2:
    image: ${IMAGE}
    command: sh -c "/opt/bitnami/scripts/kafka/setup.sh && exec /opt/bitnami/scripts/kafka/run.sh"
    ports: ["127.0.0.1:29094:9094"]
    environment:
      <<: *broker
      KAFKA_CFG_NODE_ID: 2
      KAFKA_CFG_ADVERTISED_LISTENERS: INTERNAL://broker-2:9092,EXTERNAL://127.0.0.1:29094
