import type { Suite } from "../suite.ts";
import { LIBRDKAFKA_VERSION, obtainLibrdkafka } from "../../../support/programs/obtain_librdkafka.ts";
import { runTests, type TestChoice } from "./test_runner.ts";

/** What librdkafka's tests expect of the cluster that they are run against, on one node. */
const BROKER_PROPERTIES = {
  "num.partitions": "4",
  // Some count rebalances, and want consumers that start together to join together.
  "group.initial.rebalance.delay.ms": "300",
};
/** Most tests wait for something most of the time. */
const JOBS = 4;

function suite(
  name: string,
  what: string,
  choice: TestChoice,
  properties: Readonly<Record<string, string>> = {},
): Suite {
  return {
    name,
    title: `librdkafka, ${what}`,
    version: LIBRDKAFKA_VERSION,
    brokerProperties: { ...BROKER_PROPERTIES, ...properties },
    jobs: JOBS,
    obtain: obtainLibrdkafka,
    run: (broker, options) => runTests(broker, options, choice),
  };
}

/** librdkafka's own tests, consumers in classic groups. */
export const librdkafka = suite("librdkafka", "classic groups", {
  protocol: "classic",
  scenario: "default",
  quickMode: true,
  has: ({ noAutoCreate }) => !noAutoCreate,
});

/** The same with `group.protocol=consumer` (KIP-848). Tests that need no broker are not run once more. */
export const librdkafkaConsumer = suite("librdkafka_consumer", "consumer groups (KIP-848)", {
  protocol: "consumer",
  scenario: "default",
  quickMode: true,
  has: ({ isLocal, noAutoCreate }) => !isLocal && !noAutoCreate,
});

/** The few that want a broker which creates no topic by itself. */
export const librdkafkaNoAutoCreate = suite(
  "librdkafka_no_auto_create",
  "no automatic topics",
  { protocol: "classic", scenario: "noautocreate", quickMode: true, has: ({ noAutoCreate }) => noAutoCreate },
  { "auto.create.topics.enable": "false" },
);

/** The tests that set ACLs: they want an authorizer which lets everybody do what no ACL speaks of. */
const ACL_TESTS = ["0081", "0109", "0115", "0119"];

/** Runs them against a broker with that authorizer; the scripts of Kafka's that they start are our commands. */
export const librdkafkaAcls = suite(
  "librdkafka_acls",
  "with an authorizer",
  {
    protocol: "classic",
    scenario: "default",
    quickMode: true,
    inParts: false,
    has: ({ number, isLocal }) => !isLocal && ACL_TESTS.includes(number),
  },
  {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
  },
);

/** Share consumers (KIP-932) against a broker: librdkafka's quick mode leaves out nearly all of it. */
export const librdkafkaShare = suite("librdkafka_share", "share consumers (KIP-932)", {
  protocol: "consumer",
  scenario: "default",
  quickMode: false,
  has: ({ name, isLocal }) => !isLocal && /^\d{4}_share_/.test(name),
});
