/** A broker forwards requests unchanged, so it advertises only the versions that its controller supports. */
import { expect, spyOn, test } from "bun:test";
import { SERVED_APIS } from "../../../engine/server/kafka/apis.ts";
import { Client } from "../../../engine/cluster/client/client.ts";
import { alterPartitionReassignmentsRequest } from "../../../engine/core/wire/api/45_alter_partition_reassignments.ts";
import { addRaftVoterRequest } from "../../../engine/core/wire/api/80_add_raft_voter.ts";
import { WholeHarness } from "../whole_harness.ts";

const REASSIGN = alterPartitionReassignmentsRequest;
const ADD_VOTER = addRaftVoterRequest;

test("beside our own controller every API is offered in all its versions", () => {
  const { serverVersions } = new WholeHarness({ brokers: 1, controllers: 1 }).world.connect("n1");
  const own = SERVED_APIS.filter(({ isAdvertised }) => isAdvertised !== false);
  expect(serverVersions).toEqual(new Map(own.map(({ api }) => [api.key, api.advertisedVersions])));
});

test("beside an older controller only its versions are offered", () => {
  const { caller, world } = new WholeHarness({ brokers: 1, controllers: 1 });
  using calls = spyOn(Client.prototype, "call");
  world.wait(caller.pause(1_000));
  for (const client of calls.mock.contexts as Client[]) {
    const versions = client.serverVersions as Map<number, unknown>;
    versions.set(REASSIGN.apiKey, { first: 0, last: 0 }).delete(ADD_VOTER.apiKey);
  }
  const client = world.connect("n1");
  expect([client.versionOf(REASSIGN), client.versionOf(ADD_VOTER)]).toEqual([0, -1]);
});
