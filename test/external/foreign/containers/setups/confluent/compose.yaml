# In the style of confluentinc/cp-kafka: a start script that edits the image's own, mutual TLS, and an init job.
services:
  broker:
    image: ${IMAGE}
    hostname: broker
    command:
      - bash
      - -c
      - |
        set -e
        sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' /etc/confluent/docker/configure
        sed -i 's/cub zk-ready/echo skipped/' /etc/confluent/docker/ensure
        echo 'grep -q ^node.id=7 /etc/kafka/kafka.properties' >> /etc/confluent/docker/ensure
        exec /etc/confluent/docker/run
    ports: ["127.0.0.1:9093:9093"]
    volumes:
      - data:/var/lib/kafka/data
      - ${CERTIFICATES}/server.p12:/etc/kafka/secrets/broker.p12:ro
      - ${CERTIFICATES}/trusted_rc2.p12:/etc/kafka/secrets/trusted.p12:ro
      - ./password:/etc/kafka/secrets/password:ro
    environment:
      CLUSTER_ID: MkU3OEVBNTcwNTJENDM2Qg
      KAFKA_NODE_ID: 7
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 7@broker:29093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENERS: PLAINTEXT://broker:29092,CONTROLLER://broker:29093,SSL://0.0.0.0:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker:29092,SSL://127.0.0.1:9093
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
      KAFKA_JMX_PORT: 9101
      KAFKA_SSL_KEYSTORE_FILENAME: broker.p12
      KAFKA_SSL_KEYSTORE_CREDENTIALS: password
      KAFKA_SSL_KEY_CREDENTIALS: password
      KAFKA_SSL_TRUSTSTORE_FILENAME: trusted.p12
      KAFKA_SSL_TRUSTSTORE_CREDENTIALS: password
      KAFKA_SSL_CLIENT_AUTH: required
    healthcheck:
      test: nc -z broker 29092 || exit 1
      interval: 1s
      retries: 120
  init:
    image: ${IMAGE}
    depends_on:
      broker: { condition: service_healthy }
    command: >
      bash -c 'cub kafka-ready -b broker:29092 1 120 &&
      kafka-topics --bootstrap-server broker:29092 --create --if-not-exists --topic orders --partitions 3'

volumes:
  data:
