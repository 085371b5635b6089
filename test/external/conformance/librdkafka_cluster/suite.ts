import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { whyNoKafka } from "../../../support/kafka/kafka.ts";
import { LIBRDKAFKA_VERSION, obtainLibrdkafka } from "../../../support/programs/obtain_librdkafka.ts";
import { runTests, type TestChoice } from "../librdkafka/test_runner.ts";
import type { Suite } from "../suite.ts";

/**
 * They want three replicas, or ask for as many as there are brokers; 0101 reads from a follower. 0111 is not among
 * them: it wants no automatic topics, and others want some.
 */
const NUMBERS = ["0081", "0098", "0101", "0103", "0107"];
/** What is left of them on one node, and what stops for want of an authorizer, wherever it runs. */
const LEFT_OUT = /^0081_admin$|\/one_replica$/;

function choice(scenario: TestChoice["scenario"]): TestChoice {
  return {
    protocol: "classic",
    scenario,
    quickMode: true,
    has: ({ isLocal, noAutoCreate, number }) =>
      !isLocal && NUMBERS.includes(number) && noAutoCreate === (scenario === "noautocreate"),
  };
}

/** The tests of librdkafka that one node cannot pass, or passes with less in them. */
export const librdkafkaCluster: Suite = {
  name: "librdkafka_cluster",
  title: "librdkafka, what needs several brokers",
  version: LIBRDKAFKA_VERSION,
  brokerProperties: { "num.partitions": "4" },
  needsCluster: true,
  jobs: 4,
  obtain: async (say) => whyNoKafka() ?? (await obtainLibrdkafka(say)),
  run: async (broker, options) => {
    const wants = (name: string) => !LEFT_OUT.test(name) && options.wants(name);
    for (const scenario of ["default", "noautocreate"] as const) {
      const workDir = join(options.workDir, scenario);
      mkdirSync(workDir);
      await runTests(broker, { ...options, workDir, wants }, choice(scenario));
    }
  },
};
