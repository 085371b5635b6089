import { expect, test } from "bun:test";
import { QuorumLeader } from "../../../engine/cluster/quorum/quorum_leader.ts";
import { OwnSource } from "../../../engine/node/own_source.ts";

test("a remembered leader is confirmed once the metadata has brought its address", () => {
  const listeners: (() => void)[] = [];
  const onImage = (listener: () => void) => void listeners.push(listener);
  const quorum = { leaderId: 1, epoch: 9, leaderAddress: null as object | null, onImage, onLeader() {} };
  const leader = new QuorumLeader();
  void new OwnSource({ quorum } as never, leader);
  expect(leader.address).toBeNull();
  quorum.leaderAddress = { host: "n1", port: 9093 };
  for (const listener of listeners) listener();
  expect(leader.address).toEqual({ host: "n1", port: 9093 });
});
