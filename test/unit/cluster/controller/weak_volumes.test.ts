/** The evidence that the controller needs before it calls a volume weak. */
import { expect, test } from "bun:test";
import { SickBrokers } from "../../../../engine/cluster/controller/sick_brokers.ts";
import { WeakVolumes } from "../../../../engine/cluster/controller/weak_volumes.ts";
import type { BrokerImage } from "../../../../engine/cluster/metadata/image.ts";
import { Symptom } from "../../../../engine/core/model/sickness.ts";
import type { VolumeReport } from "../../../../engine/core/model/volume_report.ts";
import { broker } from "../../../support/clusters.ts";

const BEAT_MS = 500;

/**
 * One word for each broker. "60": it carries 60 bytes and requests, and "60/40" 40 requests. "30!": it is saturated at
 * 30, and with "30!<" it also trails. "60~": its writes queue nearly as much. "-": it reports nothing.
 */
function reportsOf(text: string): (VolumeReport | null)[] {
  const words = text.split(" ");
  const trailingIds = words.flatMap((word, at) => (word.includes("<") ? [at + 1] : []));
  return words.map((word) => {
    if (word === "-") return null;
    const [bytesPerMs, requestsPerMs = bytesPerMs] = word.split("/").map((rate) => Number.parseInt(rate));
    const isSaturated = word.includes("!");
    const overdueShare = isSaturated ? 0.4 : word.includes("~") ? 0.33 : 0;
    return {
      overdueShare,
      bytesPerMs: bytesPerMs!,
      requestsPerMs: requestsPerMs!,
      isSaturated,
      trailingIds,
      weakIds: [],
    };
  });
}

function brokersOf(count: number): Map<number, BrokerImage> {
  return new Map(Array.from({ length: count }, (_, at) => [at + 1, broker(at + 1)]));
}

function cluster(count: number) {
  const brokers = brokersOf(count);
  const sick = new SickBrokers();
  const trialStartsMs: number[] = [];
  let nowMs = 0;
  const sickAfter = (ms: number, text: string): number[] => {
    for (const endMs = nowMs + ms; nowMs < endMs; nowMs += BEAT_MS) {
      const wasRunning = sick.volumes.trialTarget !== null;
      for (const [at, report] of reportsOf(text).entries()) {
        if (report !== null) sick.volumes.report(brokers.get(at + 1)!, report, nowMs);
      }
      sick.review(brokers, nowMs);
      if (!wasRunning && sick.volumes.trialTarget !== null) trialStartsMs.push(nowMs);
    }
    return sick.verdicts.map(({ brokerId }) => brokerId);
  };
  return { brokers, sick, sickAfter, trialStartsMs };
}

test.each([
  ["both others carry far more", "50 50 30!<", [3]],
  ["only a fifth more", "36 36 30!<", []],
  ["more bytes, but no more requests", "50/33 50/33 30!<", []],
  ["only one carries more", "50 33 30!<", []],
  ["the others are saturated too, perhaps on the same device", "50! 50! 30!<", []],
  ["their writes queue nearly as much", "50~ 50~ 30!<", []],
  ["it is saturated, but keeps pace", "50 50 30!", []],
  ["it trails, but its volume has room", "50 50 30<", []],
  ["another broker reports nothing", "50 - 30!<", []],
  ["it reports nothing itself", "50 50 -", []],
  ["two of three are weak", "125 30!< 30!<", []],
  ["two of five are weak", "50 50 50 30!< 30!<", [4, 5]],
])("%s", (_, text, sick) => {
  expect(cluster(text.split(" ").length).sickAfter(10_000, text)).toEqual(sick);
});

test("a load from before the trial is no evidence", () => {
  const { sickAfter } = cluster(3);
  expect([sickAfter(3_000, "100 100 30!<"), sickAfter(10_000, "33 33 30!<")]).toEqual([[], []]);
});

test("brokers that share a machine are compared by their sum", () => {
  const brokers = brokersOf(6);
  const units = new Map([...brokers.keys()].map((id) => [id, Math.ceil(id / 2)]));
  const volumes = new WeakVolumes();
  const weakAt = (nowMs: number, text: string): number[] => {
    for (const [at, report] of reportsOf(text).entries()) volumes.report(brokers.get(at + 1)!, report!, nowMs);
    return volumes.review({ brokers, units, isWeak: () => false }, nowMs);
  };
  weakAt(0, "62 62 62 62 90! 25!<");
  expect([weakAt(3_000, "62 62 62 62 90! 25!<"), weakAt(3_500, "62 62 62 62 15!< 15!<")]).toEqual([[], [5, 6]]);
});

test("trials that find nothing become rare, but a volume that gets much worse is tried at once", () => {
  const { sickAfter, trialStartsMs } = cluster(3);
  sickAfter(3_600_000, "110 110 100!<");
  expect(trialStartsMs.length).toBeWithin(10, 20);
  expect(sickAfter(4_000, "50 50 30!<")).toEqual([3]);
});

test("an overload that saturates most volumes starts no trial", () => {
  const { sickAfter, trialStartsMs } = cluster(3);
  sickAfter(10_000, "30 30! 30!<");
  expect(trialStartsMs).toEqual([]);
});

test.each([
  ["lasts while the broker cannot keep up", "33 33 30!<", [3]],
  ["lasts when the others are saturated at a far higher rate", "125! 125! 30!<", [3]],
  ["ends when it keeps pace", "20 20 20", []],
  ["ends when the others do no better", "125! 125! 115!<", []],
])("a verdict %s", (_, text, sick) => {
  const { sickAfter } = cluster(3);
  expect([sickAfter(4_000, "50 50 30!<"), sickAfter(60_000, text)]).toEqual([[3], sick]);
});

test("a verdict makes room for another broker that falls sick", () => {
  const { brokers, sick, sickAfter } = cluster(3);
  sickAfter(4_000, "50 50 30!<");
  sick.report(brokers.get(1)!, [{ brokerId: 2, symptom: Symptom.DELAYS_ACKS }]);
  sick.review(brokers, 4_001);
  expect(sick.verdicts).toEqual([{ brokerId: 2, symptom: Symptom.DELAYS_ACKS }]);
});

test("a new controller takes over a verdict, but only from a broker's first heartbeat", () => {
  const { brokers, sick } = cluster(3);
  const sickAt = (nowMs: number): unknown => {
    sick.volumes.report(brokers.get(1)!, { ...reportsOf("33")[0]!, weakIds: [3] }, nowMs);
    sick.review(brokers, nowMs);
    return sick.verdicts;
  };
  expect([sickAt(0), sickAt(5_000)]).toEqual([[{ brokerId: 3, symptom: Symptom.WEAK_VOLUME }], []]);
});
