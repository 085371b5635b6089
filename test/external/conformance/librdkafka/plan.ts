/**
 * Which processes of test-runner a run takes. It selects tests by number, and by whether they need a broker;
 * tests that no single node can pass as they are run once more in parts, or with one replica, as cases of their own.
 */
import type { DeclaredTest } from "../../../support/programs/obtain_librdkafka.ts";

/** One process of test-runner. */
export interface TestProcess {
  readonly number: string;
  readonly isLocal: boolean;
  /** Name of the case -> name of the test in test-runner's summary. */
  readonly cases: ReadonlyMap<string, string>;
  /** Only subtests whose name begins with this; null: all. */
  readonly subtest: string | null;
  /** Topics get one replica, whatever the test asks for. */
  readonly oneReplica: boolean;
}

/** Where there is no authorizer, the whole test stops at CreateAcls: all its other parts. */
const ADMIN_PARTS = [
  "AlterConfigs", "AlterConsumerGroupOffsets", "CreatePartitions", "CreateTopics", "DeleteConsumerGroupOffsets",
  "DeleteGroups", "DeleteRecords", "DeleteTopics", "DescribeCluster", "DescribeConfigs",
  "DescribeConsumerGroups", "DescribeTopics", "IncrementalAlterConfigs", "ListConsumerGroupOffsets",
  "ListConsumerGroups", "ListOffsets", "UserScramCredentials", "unclean_destroy",
];
const ADMIN = "0081_admin";
/** They create topics with three replicas, which is all that they want more than one node for. */
const REPLICATED = ["0098_consumer_txn", "0103_transactions", "0107_topic_recreate", "0111_delay_create_topics"];

/** Begun first, so that none of them is the last to run while the other processors idle. */
const LONG = [
  "0184", "0179", "0155", "0139", "0183", "0157", "0105", "0091", "0176", "0182", "0156", "0103", "0107", "0104", "0033",
  "0113", "0098", "0093", "0077", "0080", "0178", "0114",
];

/** Every process for the tests declared, in the order in which they are best begun; `inParts` as above. */
export function planProcesses(tests: readonly DeclaredTest[], inParts = true): TestProcess[] {
  const groups = Map.groupBy(tests, ({ number, isLocal }) => `${number} ${isLocal}`);
  const whole = [...groups.values()].map((members): TestProcess => ({
    number: members[0]!.number,
    isLocal: members[0]!.isLocal,
    cases: new Map(members.map(({ name }) => [name, name])),
    subtest: null,
    oneReplica: false,
  }));
  const names = new Set(inParts ? tests.map(({ name }) => name) : []);
  const parts = [
    ...(names.has(ADMIN) ? ADMIN_PARTS.map(adminPart) : []),
    ...REPLICATED.filter((name) => names.has(name)).map(withOneReplica),
  ];
  const all = [...whole, ...parts];
  const long = LONG.flatMap((number) => all.filter((process) => process.number === number));
  return [...long, ...all.filter(({ number }) => !LONG.includes(number))];
}

function adminPart(part: string): TestProcess {
  return {
    number: ADMIN.slice(0, 4),
    isLocal: false,
    cases: new Map([[`${ADMIN}/${part}`, ADMIN]]),
    subtest: `do_test_${part}`,
    oneReplica: false,
  };
}

function withOneReplica(name: string): TestProcess {
  return {
    number: name.slice(0, 4),
    isLocal: false,
    cases: new Map([[`${name}/one_replica`, name]]),
    subtest: null,
    oneReplica: true,
  };
}

/** The process with only the cases that are wanted, or null when none is. */
export function wantedPart(process: TestProcess, wants: (caseName: string) => boolean): TestProcess | null {
  const cases = new Map([...process.cases].filter(([name]) => wants(name)));
  return cases.size === 0 ? null : { ...process, cases };
}
