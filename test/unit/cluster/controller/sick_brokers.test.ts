/** Whom the controller finds sick, and for how long. */
import { expect, test } from "bun:test";
import { diagnose } from "../../../../engine/cluster/controller/diagnosis.ts";
import { SickBrokers } from "../../../../engine/cluster/controller/sick_brokers.ts";
import { Symptom } from "../../../../engine/core/model/sickness.ts";
import { broker } from "../../../support/clusters.ts";

const SYMPTOMS = { ">": Symptom.DELAYS_ACKS, "?": Symptom.SILENT, "!": Symptom.SLOW_DISK } as const;

/** "1>2": 1 finds 2 slow. "1?2": 1 gets no response from 2. "1!1": 1 finds its own disk slow. */
function accusations(text: string) {
  return text
    .split(" ")
    .map(([accuser, sign, accused]) => ({
      accuserId: Number(accuser),
      brokerId: Number(accused),
      symptom: SYMPTOMS[sign as keyof typeof SYMPTOMS],
    }));
}

test.each([
  ["one leader is enough against a slow follower", "1>3", [], [3]],
  ["a broker can report itself", "3!3", [], [3]],
  ["one follower is not enough against a silent leader", "1?3", [], []],
  ["nor is one that reaches nobody", "1?2 1?3", [], []],
  ["two followers are", "1?3 2?3", [], [3]],
  ["of two brokers that are cut from each other, one is chosen", "1>2 2>1", [], [1]],
  ["and the choice stays", "1>2 2>1", [2], [2]],
  ["also when only the sick one still complains", "2?1", [2], [2]],
  ["what a sick broker says of others is explained by its sickness", "1>3 2>3 3>1 3>2", [], [3]],
  ["even if it was believed first", "1>3 2>3 3>1", [1], [3]],
  ["two sick brokers are both found", "1>4 2>4 1>5 3>5", [], [4, 5]],
] as [string, string, number[], number[]][])("%s", (_, text, known, sick) => {
  expect(diagnose(accusations(text), new Set(known)).map(({ brokerId }) => brokerId)).toEqual(sick);
});

function cluster(count: number) {
  const brokers = new Map(Array.from({ length: count }, (_, at) => [at + 1, broker(at + 1)]));
  const sick = new SickBrokers();
  const review = (nowMs: number, text = "") => {
    const all = text === "" ? [] : accusations(text);
    for (const accuser of brokers.values()) {
      const own = all.filter(({ accuserId }) => accuserId === accuser.id);
      sick.report(accuser, own);
    }
    return sick.review(brokers, nowMs);
  };
  const sickAt = (nowMs: number, text = ""): number[] => {
    review(nowMs, text);
    return sick.verdicts.map(({ brokerId }) => brokerId);
  };
  return { brokers, sick, review, sickAt };
}

test("probation counts from the last accusation, doubles after a relapse, and is forgotten in the end", () => {
  const { sickAt } = cluster(3);
  expect([sickAt(0, "1>3"), sickAt(4_000, "1>3"), sickAt(8_999), sickAt(9_000)]).toEqual([[3], [3], [3], []]);
  expect([sickAt(20_000, "1>3"), sickAt(29_999), sickAt(30_000)]).toEqual([[3], [3], []]);
  expect([sickAt(3_600_000, "1>3"), sickAt(3_605_000)]).toEqual([[3], []]);
});

test.each([
  ["far slower than the others stays sick", [5, 5, 400], [3]],
  ["that is fast again recovers", [5, 5, 60], []],
  ["that is as slow as another one recovers", [5, 300, 400], []],
])("a broker that nobody accuses any more, and is %s", (_, delaysMs, expected) => {
  const { sick, sickAt } = cluster(3);
  sickAt(0, "1>3");
  delaysMs.forEach((delayMs, at) => sick.reportDelay(at + 1, delayMs, 6_000));
  expect(sickAt(6_000)).toEqual(expected);
  expect(sickAt(30_000)).toEqual([]);
});

test("its own delay alone makes no broker sick", () => {
  const { sick, sickAt } = cluster(3);
  sick.reportDelay(3, 5_000, 0);
  expect(sickAt(0, "1?2")).toEqual([]);
});

test("a broker that had to make way counts as sick again, if it is still slow", () => {
  const { sick, sickAt } = cluster(3);
  sick.reportDelay(3, 400, 0);
  expect([sickAt(0, "1>3"), sickAt(1_000, "1>2"), sickAt(6_000)]).toEqual([[3], [2], [3]]);
});

test("the sick brokers stay a minority", () => {
  expect(cluster(2).sickAt(0, "1>2")).toEqual([]);
  expect(cluster(4).sickAt(0, "1>2 3>4")).toEqual([]);
  expect(cluster(3).sickAt(0, "1!1 2!2 3!3")).toEqual([]);
});

test("a broker on probation makes way for one that is sick now", () => {
  const { sickAt } = cluster(3);
  expect([sickAt(0, "1>3"), sickAt(1_000, "1>2")]).toEqual([[3], [2]]);
});

test("a restart ends the verdict, and a fenced broker neither accuses nor is accused", () => {
  const { brokers, sickAt } = cluster(3);
  sickAt(0, "1>3");
  brokers.set(3, { ...broker(3), epoch: 999, fenced: true });
  expect(sickAt(1, "1>3 3>2")).toEqual([]);
});

test("the verdict keeps the symptom that says most, and asks for one fencing", () => {
  const { review, sick } = cluster(3);
  expect(review(0, "1?3 2?3 3!3").unreachable).toEqual([3]);
  sick.fenced(3);
  expect(review(1, "1?3 2?3").unreachable).toEqual([]);
  expect(sick.verdicts).toEqual([{ brokerId: 3, symptom: Symptom.SLOW_DISK }]);
});

test("a broker that still responds to one of its accusers is not fenced", () => {
  expect(cluster(5).review(0, "1?5 2?5 3>5")).toMatchObject({ sickened: [{ brokerId: 5 }], unreachable: [] });
});

test("an accusation from the time when the accuser was fenced counts only once it is made anew", () => {
  const { brokers, sickAt } = cluster(3);
  brokers.set(1, { ...broker(1), fenced: true });
  expect(sickAt(0, "1>3")).toEqual([]);
  brokers.set(1, broker(1));
  expect(sickAt(100, "1>3")).toEqual([]);
  expect(sickAt(200)).toEqual([]);
  expect(sickAt(300, "1>3")).toEqual([3]);
});
