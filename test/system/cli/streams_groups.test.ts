/** Tests `millrace groups` with Kafka Streams groups, and with the newer group protocols disabled. */
import { expect, test } from "bun:test";
import { Client } from "../../../engine/cluster/client/client.ts";
import { updateFeaturesRequest, updateFeaturesResponse } from "../../../engine/core/wire/api/57_update_features.ts";
import {
  streamsGroupHeartbeatRequest,
  streamsGroupHeartbeatResponse,
} from "../../../engine/core/wire/api/88_streams_group_heartbeat.ts";
import { commit, findGroup } from "../../support/group/wire_groups.ts";
import { topologyOf } from "../../support/group/streams/topologies.ts";
import { cliWorld, printed } from "../../support/cli/harness.ts";

const world = cliWorld({ "group.streams.initial.rebalance.delay.ms": "0" });
const groups = (...args: string[]) => printed(["groups", ...world.at, ...args]);
const SAFE_DOWNGRADE = 2;

test("a streams group is listed, described, reset and deleted", async () => {
  await printed(["topics", ...world.at, "--create", "--topic", "large", "--partitions", "3"]);
  await printed(["topics", ...world.at, "--create", "--topic", "small", "--partitions", "1"]);
  await printed(["produce", ...world.at, "--topic", "small"], "one\ntwo\n");
  const client = await Client.connect({ host: "127.0.0.1", port: world.broker.port, clientId: "streamer" });
  await findGroup(client, "flow");
  const beat = (memberEpoch: number, fields = {}) =>
    client.call(
      { request: streamsGroupHeartbeatRequest, response: streamsGroupHeartbeatResponse },
      { groupId: "flow", memberId: "m1", memberEpoch, endpointInformationEpoch: 0, ...fields },
    );
  const topology = topologyOf({ reads: ["large", "small"] });
  const { memberEpoch } = await beat(0, { topology, rebalanceTimeoutMs: 60_000, processId: "p" });
  expect(await commit(client, "flow", "small", { 0: 1 }, { memberId: "m1", epoch: memberEpoch })).toEqual([0]);

  expect(await groups("--list", "--type", "streams")).toMatch(/^GROUP +TYPE\nflow +[Ss]treams\n$/);
  const rows = (await groups("--describe", "--group", "flow")).split("\n").filter((line) => line.startsWith("flow"));
  const cells = rows.map((line) => line.split(/ +/).slice(1, 6).join(" "));
  expect(cells).toEqual(["large 0 - 0 0", "large 1 - 0 0", "large 2 - 0 0", "small 0 1 2 1"]);
  expect(await groups("--describe", "--group", "flow", "--state")).toMatch(/ Stable +2 +2 +1\n/);
  expect(await groups("--describe", "--group", "flow", "--members")).toMatch(/flow +m1 .*streamer/);

  await beat(-1);
  const reset = await groups("--reset-offsets", "--group", "flow", "--topic", "small", "--to-earliest", "--execute");
  expect(reset).toMatch(/flow +small +0 +0\n/);
  await groups("--delete", "--group", "flow");
  expect(await groups("--list")).toBe("");
  client.close();
}, 180_000);

test("a classic group is described where the cluster has no groups of newer protocols", async () => {
  const client = await Client.connect({ host: "127.0.0.1", port: world.broker.port, clientId: "old" });
  const featureUpdates = ["group.version", "share.version", "streams.version"].map((feature) => ({
    feature,
    maxVersionLevel: 0,
    upgradeType: SAFE_DOWNGRADE,
  }));
  const update = { request: updateFeaturesRequest, response: updateFeaturesResponse };
  expect((await client.call(update, { timeoutMs: 1000, featureUpdates, validateOnly: false })).errorCode).toBe(0);
  expect(await commit(client, "classics", "small", { 0: 2 })).toEqual([0]);
  expect(await groups("--describe", "--group", "classics")).toMatch(/classics small +0 +2 +2 +0 /);
  client.close();
}, 180_000);
