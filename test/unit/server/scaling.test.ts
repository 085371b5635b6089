/** These tests count operations to check that work does not grow with a broker's unrelated state. */
import { expect, spyOn, test } from "bun:test";
import { EMPTY_IMAGE } from "../../../engine/cluster/metadata/image.ts";
import type { Acl } from "../../../engine/core/model/acl.ts";
import { AclLookup } from "../../../engine/server/security/acl_lookup.ts";
import { planAclCreation, planAclDeletion } from "../../../engine/server/security/acls.ts";
import { planClientQuotas } from "../../../engine/server/security/client_quotas.ts";
import { planScramCredentials } from "../../../engine/server/security/scram_credentials.ts";
import { Stage as ClassicStage } from "../../support/group/classic/stage.ts";
import { Stage } from "../../support/group/consumer/stage.ts";
import { planContext, replayed } from "../../support/images.ts";
import { NOW, append, makeBatch, openLog } from "../../support/log_harness.ts";
import { visits } from "../../support/visits.ts";

test("a classic rebalance is linear in its members", async () => {
  const cost = (members: number): Promise<number> => visits(() => new ClassicStage().stable(members));
  expect(await cost(200)).toBeLessThan(12 * (await cost(20)));
});

test("a new topic visits no group that does not subscribe to it", async () => {
  const cost = async (groups: number): Promise<number> => {
    const stage = new Stage();
    for (let id = 0; id < groups; id++) await stage.join("m", ["t"], { groupId: `g${id}` });
    stage.topics.set("first", 1);
    return visits(() => stage.topics.set("second", 1));
  };
  expect(await cost(100)).toBe(await cost(10));
});

test("a change of one ACL, quota or SCRAM credential visits few of the stored records", async () => {
  const rule = { operation: 3, permissionType: 3 };
  const aclOf = (id: number): Acl => ({
    ...rule,
    resourceType: 2,
    resourceName: `t${id}`,
    patternType: 3,
    principal: "User:a",
    host: "*",
  });
  const filter = {
    ...rule,
    resourceTypeFilter: 2,
    resourceNameFilter: "t7",
    patternTypeFilter: 3,
    principalFilter: "User:a",
    hostFilter: null,
  };
  const all = Array.from({ length: 2_000 }, (_, id) => aclOf(id));
  const full = planContext(replayed(EMPTY_IMAGE, planAclCreation(planContext(EMPTY_IMAGE), all).records));
  const lookup = new AclLookup();
  const less = planContext(replayed(full.image, planAclDeletion(full, [filter], lookup).records));
  const quota = {
    entity: [{ entityType: "user", entityName: "a" }],
    ops: [{ key: "producer_byte_rate", value: 1, remove: false }],
  };
  const count = await visits(() => {
    expect(planAclCreation(less, [aclOf(7)], lookup).records).toHaveLength(1);
    expect(planAclDeletion(less, [filter], lookup).records).toHaveLength(0);
    // The deletion was not committed after all.
    expect(planAclCreation(full, [aclOf(7)], lookup).records).toHaveLength(0);
    expect(planAclDeletion(full, [filter], lookup).records).toHaveLength(1);
    expect(planClientQuotas(full, [quota]).records).toHaveLength(1);
    expect(planScramCredentials(full, [{ name: "a", mechanism: 1 }], []).records).toHaveLength(0);
  });
  expect(count).toBeLessThan(all.length / 10);
});

test("the producers that snapshots encode for each written byte are bounded", async () => {
  const cost = async (producers: number): Promise<number> => {
    const { log } = openLog({ unrememberedBytesMax: 10_000 });
    for (let producerId = 0; producerId < producers; producerId++) {
      log.producers.apply(
        { producerId, producerEpoch: 0, baseSequence: 0, lastOffsetDelta: 0, attributes: 0 },
        log.logEndOffset,
        NOW,
        null,
      );
    }
    using snapshots = spyOn(log.producers, "freeze").mockReturnValue([]);
    for (let count = 0; count < 100; count++) {
      append(log, makeBatch(["v"]));
      await log.flush();
    }
    expect(snapshots).toHaveBeenCalled();
    return snapshots.mock.calls.length * producers;
  };
  expect(await cost(80_000)).toBeLessThan(1.5 * (await cost(8_000)));
});

test("a new topic is matched against a group's regex, and the other topics are not", async () => {
  const cost = async (topics: number): Promise<number> => {
    const stage = new Stage();
    for (let id = 0; id < topics; id++) stage.topics.set(`other${id}`, 1);
    stage.topics.set("own1", 1);
    const { memberEpoch } = await stage.join("m", [], { topicRegex: "own.*" });
    stage.topics.set("own2", 1);
    stage.topics.delete("own1");
    await stage.advance(2_000);
    const listed = stage.topics.listed;
    await stage.heartbeat({ memberId: "m", memberEpoch });
    expect([...stage.group.resolved.get("own.*")!.topics]).toEqual(["own2"]);
    return stage.topics.listed - listed;
  };
  expect(await cost(100)).toBe(await cost(10));
});

test("a regex finds a topic that its member may now see, and one among more new topics than are remembered", async () => {
  const stage = new Stage();
  const hidden = new Set(["own1"]);
  const isSeen = (topic: string): boolean => !hidden.has(topic);
  stage.topics.set("own1", 1);
  let { memberEpoch } = await stage.join("m", [], { topicRegex: "own.*", isSeen });
  const resolved = async (): Promise<string[]> => {
    await stage.advance(2_000);
    ({ memberEpoch } = await stage.heartbeat({ memberId: "m", memberEpoch, isSeen }));
    return [...stage.group.resolved.get("own.*")!.topics].sort();
  };
  hidden.clear();
  stage.topics.set("other", 1);
  expect(await resolved()).toEqual(["own1"]);
  stage.topics.set("own2", 1);
  stage.topics.createAll(Array.from({ length: 10_000 }, (_, id) => `other${id}`));
  expect(await resolved()).toEqual(["own1", "own2"]);
});

test("a new leader does not make a group hash its topics again", async () => {
  const stage = new Stage();
  stage.topics.set("t", 3);
  const { memberEpoch } = await stage.join("m", ["t"]);
  const lookups = async (): Promise<number> => {
    const before = stage.topics.lookups;
    await stage.heartbeat({ memberId: "m", memberEpoch });
    return stage.topics.lookups - before;
  };
  const quiet = await lookups();
  stage.topics.elect("t");
  expect(await lookups()).toBe(quiet);
});
