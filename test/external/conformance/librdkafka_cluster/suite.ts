import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { whyNoKafka } from "../../../support/kafka/kafka.ts";
import { LIBRDKAFKA_VERSION, obtainLibrdkafka } from "../../../support/programs/obtain_librdkafka.ts";
import { runTests, type TestChoice } from "../librdkafka/test_runner.ts";
import type { Suite } from "../suite.ts";

/**
 * These tests need three replicas or one per broker; 0101 reads from a follower. 0111 is excluded because it needs
 * automatic topic creation off, and others need it on.
 */
const NUMBERS = ["0081", "0098", "0101", "0103", "0107"];
/** Excludes the single-node variants, and a test that aborts on any broker without an authorizer. */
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

/** The librdkafka tests that a single node cannot pass, or passes only in reduced form. */
export const librdkafkaCluster: Suite = {
  name: "librdkafka_cluster",
  title: "librdkafka, tests that need a cluster",
  version: LIBRDKAFKA_VERSION,
  brokerProperties: { "num.partitions": "4" },
  cluster: "mixed",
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
