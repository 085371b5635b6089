import { axonops } from "./axonops/suite.ts";
import { withoutKafkaNodes } from "./cluster.ts";
import { durableStreams, durableStreamsCluster } from "./durable_streams/suite.ts";
import { franzGo, franzGoCluster } from "./franz_go/suite.ts";
import { java, javaCluster } from "./java/suite.ts";
import { confluent, kafkajs, platformatic } from "./javascript/suite.ts";
import {
  librdkafka, librdkafkaAcls, librdkafkaConsumer, librdkafkaNoAutoCreate, librdkafkaShare,
} from "./librdkafka/suite.ts";
import { librdkafkaCluster } from "./librdkafka_cluster/suite.ts";
import { logins } from "./logins/suite.ts";
import { aiokafka, confluentKafka, kafkaPython } from "./python/suite.ts";
import type { Suite } from "./suite.ts";
import { curator, goZookeeper, kazoo } from "./zookeeper/suite.ts";

/** Every suite there is, in the order of the report. */
export const SUITES: readonly Suite[] = [
  librdkafka,
  librdkafkaConsumer,
  librdkafkaNoAutoCreate,
  librdkafkaAcls,
  librdkafkaShare,
  franzGo,
  java,
  kafkajs,
  platformatic,
  confluent,
  confluentKafka,
  kafkaPython,
  aiokafka,
  logins,
  librdkafkaCluster,
  franzGoCluster,
  javaCluster,
  ...[librdkafkaCluster, franzGoCluster, javaCluster].map(withoutKafkaNodes),
  kazoo,
  goZookeeper,
  curator,
  durableStreams,
  durableStreamsCluster,
  axonops,
];
