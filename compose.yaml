# Three nodes, of which any one may die: docker compose up
x-node: &node
  build: .
  restart: unless-stopped
  # A node hands over what it leads, and syncs, before it ends.
  stop_grace_period: 2m
  environment: &environment
    CLUSTER_ID: 5L6g3nShT-eMCtK--X86sw
    KAFKA_PROCESS_ROLES: broker,controller
    KAFKA_CONTROLLER_QUORUM_VOTERS: 1@millrace-1:9093,2@millrace-2:9093,3@millrace-3:9093
    KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
    KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
    KAFKA_LISTENERS: INTERNAL://:9092,HOST://:19092,CONTROLLER://:9093
    KAFKA_DEFAULT_REPLICATION_FACTOR: 3
    KAFKA_MIN_INSYNC_REPLICAS: 2

services:
  millrace-1:
    <<: *node
    ports: ["127.0.0.1:19092:19092", "127.0.0.1:19644:9644", "127.0.0.1:9480:9480"]
    volumes: ["data-1:/var/lib/millrace"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://millrace-1:9092,HOST://localhost:19092
  millrace-2:
    <<: *node
    ports: ["127.0.0.1:29092:19092", "127.0.0.1:29644:9644"]
    volumes: ["data-2:/var/lib/millrace"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://millrace-2:9092,HOST://localhost:29092
  millrace-3:
    <<: *node
    ports: ["127.0.0.1:39092:19092", "127.0.0.1:39644:9644"]
    volumes: ["data-3:/var/lib/millrace"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://millrace-3:9092,HOST://localhost:39092

volumes:
  data-1:
  data-2:
  data-3:
