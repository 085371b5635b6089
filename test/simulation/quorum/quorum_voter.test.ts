/** Elections, commits and durability in a quorum of three simulated machines. */
import { expect, test } from "bun:test";
import { ZERO_UUID } from "../../../engine/core/base/uuid.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import type { QuorumRequests } from "../../../engine/cluster/raft/quorum_requests.ts";
import { numberedId } from "../../support/images.ts";
import { CLUSTER_ID, Quorum, setting } from "./voters.ts";
import type { VoterNode } from "./voters.ts";

test("elects one leader, whose operations all voters see", () => {
  const quorum = new Quorum().start();
  const leader = quorum.leader();
  const { position } = quorum.world.wait(leader.led!.append([setting("1")]));
  expect(leader.value()).toBe("1");
  expect(position.epoch).toBe(leader.epoch as never);
  quorum.until(() => quorum.nodes.every((node) => node.value() === "1"), "all see it");
  expect(new Set(quorum.nodes.map((node) => node.voter!.leaderId))).toEqual(new Set([leader.id]));
});

test("goes on when the leader is killed, and takes it back", () => {
  const quorum = new Quorum().start();
  const first = quorum.leader();
  quorum.world.wait(first.led!.append([setting("1")]));
  first.kill();
  const second = quorum.leader();
  expect(second.id).not.toBe(first.id);
  expect(second.led!.latest.configs(4, "").get("a")).toBe("1");
  quorum.world.wait(second.led!.append([setting("2")]));
  first.start();
  quorum.until(() => first.value() === "2", "the old leader follows");
});

test("misses a leader that was killed much sooner than one that is silent", () => {
  const after = (end: (node: VoterNode) => void, waitsForSilence = false) => {
    const quorum = new Quorum({ waitsForSilence }).start();
    const first = quorum.leader();
    quorum.until(() => quorum.nodes.every(({ image }) => image.position.offset >= 0), "all follow");
    end(first);
    const sinceMs = quorum.world.time.nowMs;
    quorum.leader();
    return quorum.world.time.nowMs - sinceMs;
  };
  expect(after((node) => node.kill())).toBeLessThan(500);
  expect(after((node) => node.kill(), true)).toBeGreaterThan(1500);
  expect(after((node) => node.powerOff())).toBeGreaterThan(1500);
});

test("has its first leader, and the next after a kill, within the time of one election", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const quorum = new Quorum({ seed }).start();
    const first = quorum.leader(1000);
    quorum.until(() => quorum.nodes.every(({ image }) => image.position.offset >= 0), "all follow");
    const { epoch } = first;
    first.kill();
    expect(quorum.leader(150).epoch).toBe(epoch + 1);
  }
});

test("gives its snapshot to a voter that was away for too long", () => {
  const settings = { snapshotBytes: 2000, retentionBytes: 4000, segmentBytes: 2000 };
  const quorum = new Quorum({ settings }).start();
  const leader = quorum.leader();
  const away = quorum.nodes.find((node) => node !== leader)!;
  away.kill();
  for (let round = 0; round < 60; round++) {
    quorum.world.wait(leader.led!.append([setting("x".repeat(200), `k${round % 7}`), setting(String(round))]));
  }
  away.start();
  quorum.until(() => away.value() === "59", "it has everything again");
  expect(away.disk.list("/data/__cluster_metadata-0").some((name) => name.startsWith("00000000000000000000.log"))).toBe(
    false,
  );
  leader.kill();
  quorum.leader();
  quorum.world.wait(quorum.leader().led!.append([setting("60")]));
  expect(away.value("k6")).toHaveLength(200);
});

test("commits nothing that only the leader's device has", () => {
  const quorum = new Quorum().start();
  const leader = quorum.leader();
  const others = quorum.nodes.filter((node) => node !== leader);
  quorum.until(() => others.every(({ image }) => image.position.offset >= 0), "all follow");
  for (const { disk } of others) disk.holdSyncs = true;
  const written = leader.led!.append([setting("1")]);
  quorum.world.time.advance(100);
  expect(leader.value()).toBeUndefined();
  others[0]!.disk.releaseSyncs();
  quorum.world.wait(written, 1000);
  expect(leader.value()).toBe("1");
});

test("tells a vote when it is on the device", () => {
  const [voter] = new Quorum({ quorum: { electionMs: 1e6 } }).start().nodes;
  const { world } = voter!;
  world.time.advance(100); // an empty voter asks its peers first
  voter!.disk.holdSyncs = true;
  const partition = {
    partitionIndex: 0,
    replicaEpoch: 5,
    replicaId: 2,
    replicaDirectoryId: numberedId(2),
    voterDirectoryId: ZERO_UUID,
    lastOffsetEpoch: 0,
    lastOffset: 0,
    preVote: false,
  };
  const topics = [{ topicName: "__cluster_metadata", partitions: [partition] }];
  const response = Promise.resolve(
    voter!.voter!.requests.vote({ clusterId: CLUSTER_ID, history: null, voterId: 1, topics }, 2),
  );
  expect(() => world.wait(response, 1000)).toThrow("nothing came of it");
  voter!.disk.holdSyncs = false;
  voter!.disk.releaseSyncs();
  expect(world.wait(response, 1000).topics[0]!.partitions[0]).toMatchObject({ voteGranted: true, leaderEpoch: 5 });
});

test("takes nothing over that is damaged on its way, and says so", () => {
  const lines: string[] = [];
  const warn = (message: string, fields?: object) => void lines.push(`${message} ${JSON.stringify(fields)}`);
  const quorum = new Quorum({ logger: () => ({ ...SILENT_LOGGER, warn }) }).start();
  const leader = quorum.leader();
  const requests = leader.voter!.requests as { fetch: QuorumRequests["fetch"] };
  const fetch = requests.fetch.bind(requests);
  let isDamaged = true;
  requests.fetch = async (request, version) => {
    const response = await fetch(request, version);
    const records = response.responses[0]?.partitions[0]?.records as Uint8Array | undefined;
    if (isDamaged && records !== undefined && records.length > 0) records[records.length - 1]! ^= 1;
    return response;
  };
  const written = leader.led!.append([setting("1")]);
  quorum.world.time.advance(200);
  expect(leader.value()).toBeUndefined();
  expect(lines).toHaveLength(2);
  expect(lines[0]).toContain("checksum");
  isDamaged = false;
  quorum.world.wait(written, 1000);
  quorum.until(() => quorum.nodes.every((node) => node.value() === "1"), "all have it");
});
