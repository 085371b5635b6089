/** Validation and effects of broker registrations. */
import { describe, expect, test } from "bun:test";
import type { BrokerRegistration } from "../../../../engine/cluster/controller/registration.ts";
import { Refusal } from "../../../../engine/cluster/metadata/plans/plan.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { broker, clusterView, directoryOf, partition, partitionsAfter } from "../../../support/clusters.ts";
import { numberedId, replayed } from "../../../support/images.ts";
import { registerBroker } from "../../../support/whole_plans.ts";
import type { RegistrationContext } from "../../../support/whole_plans.ts";

const brokers = [broker(1), broker(2)];
const view = clusterView({ brokers, partitions: [partition([1, 2])], configs: { "min.insync.replicas": "2" } });
const FEATURES = [
  { name: "metadata.version", minSupportedVersion: 7, maxSupportedVersion: 30 },
  { name: "eligible.leader.replicas.version", minSupportedVersion: 0, maxSupportedVersion: 1 },
];
const NEW: BrokerRegistration = {
  brokerId: 1,
  clusterId: "c",
  incarnationId: numberedId(1),
  endpoints: brokers[0]!.endpoints,
  features: FEATURES,
  rack: "a",
  logDirs: [directoryOf(1)],
  previousEpoch: 101,
};
const CONTEXT: RegistrationContext = { clusterId: "c", isAlive: false, nextOffset: 200 };

const REFUSED: readonly [
  what: string,
  change: Partial<BrokerRegistration>,
  context: Partial<RegistrationContext>,
  code: ErrorCode,
][] = [
  ["another cluster", { clusterId: "d" }, {}, ErrorCode.INCONSISTENT_CLUSTER_ID],
  ["a second broker of an id whose first one lives", {}, { isAlive: true }, ErrorCode.DUPLICATE_BROKER_REGISTRATION],
  ["no directory", { logDirs: [] }, {}, ErrorCode.INVALID_REGISTRATION],
  ["one directory twice", { logDirs: [directoryOf(1), directoryOf(1)] }, {}, ErrorCode.INVALID_REGISTRATION],
  ["a copy of another broker's directory", { logDirs: [directoryOf(2)] }, {}, ErrorCode.INVALID_REGISTRATION],
  [
    "a release that does not know a feature in force",
    { features: FEATURES.slice(0, 1) },
    {},
    ErrorCode.UNSUPPORTED_VERSION,
  ],
  ["a release without metadata.version", { features: FEATURES.slice(1) }, {}, ErrorCode.INVALID_REGISTRATION],
];

describe("registration", () => {
  test.each(REFUSED)("refuses %s", (_what, change, context, code) => {
    let refusal: unknown = null;
    try {
      registerBroker(view, { ...NEW, ...change }, { ...CONTEXT, ...context });
    } catch (error) {
      refusal = error;
    }
    expect(refusal).toBeInstanceOf(Refusal);
    expect((refusal as Refusal).outcome.errorCode).toBe(code);
  });

  test("a new incarnation is fenced, has the offset of its record as epoch, and leads nothing yet", () => {
    const { brokerEpoch, records } = registerBroker(view, NEW, CONTEXT);
    expect(brokerEpoch).toBe(200 + records.length - 1);
    const registered = replayed(view.image, records).brokers.get(1)!;
    expect(registered).toMatchObject({ epoch: brokerEpoch, fenced: true, rack: "a" });
    expect(partitionsAfter(view, records)[0]).toMatchObject({ leader: 2, isr: [2], eligibleLeaderReplicas: [1] });
  });

  test("one that was killed is not remembered as eligible", () => {
    const { records } = registerBroker(view, { ...NEW, previousEpoch: -1 }, CONTEXT);
    expect(partitionsAfter(view, records)[0]).toMatchObject({ leader: 2, isr: [2], eligibleLeaderReplicas: [] });
  });

  test("the same registration again gets its epoch, and writes nothing", () => {
    const next = { ...NEW, brokerId: 9, logDirs: [directoryOf(9)] };
    const first = registerBroker(view, next, CONTEXT);
    const later = view.with(replayed(view.image, first.records).brokers.get(9)!);
    const { brokerEpoch, records } = registerBroker(later, next, { ...CONTEXT, isAlive: true });
    expect([brokerEpoch, records]).toEqual([first.brokerEpoch, []]);
  });

  test("the same incarnation may change its endpoints, and stays in service with its epoch", () => {
    const again = { ...NEW, incarnationId: brokers[0]!.incarnationId, endpoints: [] };
    const { brokerEpoch, records } = registerBroker(view, again, { ...CONTEXT, isAlive: true });
    expect([brokerEpoch, records.length]).toEqual([101, 1]);
    expect(replayed(view.image, records).brokers.get(1)).toMatchObject({ epoch: 101, fenced: false, endpoints: [] });
  });
});
