/** Whose link a run of pings blames. Broker 1 examines. */
import { expect, test } from "bun:test";
import { erraticBroker } from "../../../engine/cluster/replication/sick_peers/link_exam.ts";

const CLEAN = { lost: 0, slow: 1 };
const LOSSY = { lost: 8, slow: 1 };
const BUSY = { lost: 8, slow: 15 };
const UNCLEAR = { lost: 3, slow: 0 };

test.each([
  ["the one peer that loses packets", [LOSSY, CLEAN], 2],
  ["this node, if all peers do", [LOSSY, LOSSY], 1],
  ["nobody for delays of every length", [BUSY, CLEAN], null],
  ["nobody without another peer to compare with", [LOSSY], null],
  ["nobody if the other peer may be lossy too", [LOSSY, UNCLEAR], null],
  ["not this node, if one peer is clean", [LOSSY, LOSSY, CLEAN], null],
])("%s", (_, tallies, blamed) => {
  expect(erraticBroker(new Map(tallies.map((tally, at) => [at + 2, tally])), 1)).toBe(blamed);
});
