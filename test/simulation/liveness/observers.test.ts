/** A broker without a vote, which only the active controller's machine cannot reach. */
import { expect, test } from "bun:test";
import { cutOff } from "./ailments.ts";
import { Ward } from "./ward.ts";

test.each([1, 3])("it hands over within two seconds, seed %d", (seed) => {
  const ward = new Ward({ seed, brokers: 5 });
  const { active, nodes } = ward.cluster;
  // Nodes 1 and 2 follow node 5, and lead nothing that it follows.
  expect(active!.id).toBeLessThan(3);
  cutOff(ward, ward.node(5))(nodes.filter((node) => node !== active));
  const cutMs = ward.nowMs;
  ward.advance(5_000);
  expect(ward.longestWaitMs(cutMs)).toBeLessThan(2_000);
  expect(ward.lostValues()).toEqual([]);
});

test("a controller that is cut from everybody blames no such broker", () => {
  const ward = new Ward({ seed: 1, brokers: 5, controllers: 1 });
  cutOff(ward, ward.node(1));
  ward.advance(4_000);
  expect(ward.changes).toEqual([]);
});
