/** Creates one of each thing that clients can pile up in a store. Each resolves to the error code. */
import { planIncrementalAlterConfigs } from "../../engine/cluster/metadata/plans/plan_configs.ts";
import type { Outcome } from "../../engine/cluster/metadata/plans/plan.ts";
import type { Store } from "../../engine/cluster/store/store.ts";
import { KafkaError } from "../../engine/core/model/errors.ts";
import type { Offset } from "../../engine/core/model/offsets.ts";
import type { Coordinators } from "../../engine/server/kafka/coordinators.ts";
import { planAclCreation } from "../../engine/server/security/acls.ts";
import { AclLookup } from "../../engine/server/security/acl_lookup.ts";
import { planClientQuotas } from "../../engine/server/security/client_quotas.ts";
import { planScramCredentials } from "../../engine/server/security/scram_credentials.ts";
import { topologyOf } from "./group/streams/topologies.ts";
import { makeBatch } from "./log_harness.ts";
import { createTopics, topic } from "./store_harness.ts";

export const STATE_PROPERTIES = {
  "offsets.topic.num.partitions": "1",
  "transaction.state.log.num.partitions": "1",
  "share.coordinator.state.topic.num.partitions": "1",
  "group.initial.rebalance.delay.ms": "0",
  "group.streams.initial.rebalance.delay.ms": "0",
};

const CLIENT = { clientId: "client", clientHost: "/127.0.0.1", instanceId: null, rackId: null };
/** To the topic "t". */
const SUBSCRIPTION = Uint8Array.of(0, 0, 0, 0, 0, 1, 0, 1, 116, 255, 255, 255, 255);

const codeOf = (result: unknown): number =>
  typeof result === "number" ? result : result instanceof KafkaError ? result.errorCode : 0;
const firstCode = ([outcome]: readonly Outcome[]): number => outcome!.errorCode;

export class StateMakers {
  readonly #store: Store;
  readonly #coordinators: Coordinators;
  readonly #acls = new AclLookup();

  constructor(store: Store, coordinators: Coordinators) {
    this.#store = store;
    this.#coordinators = coordinators;
  }

  async prepare(): Promise<void> {
    const { groups, shares, transactions } = this.#coordinators;
    if (this.#store.image.topic("t") === undefined) await createTopics(this.#store, topic("t", 16));
    for (const each of [groups, transactions, shares.states]) await each.ensureTopic();
  }

  async offsets(groupId: string, count = 1, metadata = ""): Promise<number> {
    const partitions = Array.from({ length: count }, (_, partition) => ({
      partition,
      offset: 1,
      leaderEpoch: -1,
      metadata,
    }));
    const claim = { memberId: "", groupInstanceId: null, epoch: -1, isTransactional: false, apiVersion: 9 };
    const topics = [{ name: "t", id: this.#store.image.topic("t")!.id, partitions }];
    return codeOf(await this.#coordinators.groups.commitOffsets({ groupId, ...claim, retentionMs: -1, topics }));
  }

  async classicMember(groupId: string, leaves = false): Promise<number> {
    const { groups } = this.#coordinators;
    const who = { groupId, memberId: "", groupInstanceId: null, protocolType: "consumer", reason: null };
    const joined = await groups.joinGroup({
      ...CLIENT,
      ...who,
      sessionTimeoutMs: 600_000,
      rebalanceTimeoutMs: 600_000,
      protocols: [{ name: "range", metadata: SUBSCRIPTION }],
      apiVersion: 3,
    });
    if (typeof joined === "number") return joined;
    const { generationId, memberId } = joined;
    const assignments = [{ memberId, assignment: SUBSCRIPTION }];
    await groups.syncGroup({ ...who, memberId, generationId, protocolName: "range", assignments });
    if (leaves) await groups.leaveGroup({ groupId, members: [{ ...who, memberId }] });
    return joined.errorCode;
  }

  consumerMember(groupId: string, leaves = false): Promise<number> {
    const subscription = { topicNames: ["t"], topicRegex: null, assignor: null, owned: [] };
    const request = { ...CLIENT, ...subscription, groupId, memberId: "m", rebalanceTimeoutMs: 600_000, apiVersion: 1 };
    return visit(leaves, (memberEpoch) => this.#coordinators.groups.consumerHeartbeat({ ...request, memberEpoch }));
  }

  /** Its topic does not exist, so it gets no share partition. */
  shareMember(groupId: string, leaves = false): Promise<number> {
    const request = { ...CLIENT, groupId, memberId: "m", topicNames: ["absent"] };
    return visit(leaves, (memberEpoch) => this.#coordinators.groups.shareHeartbeat({ ...request, memberEpoch }));
  }

  streamsMember(groupId: string, leaves = false): Promise<number> {
    const unset = { userEndpoint: null, clientTags: null, taskOffsets: null, taskEndOffsets: null, shutsDown: false };
    const member = { groupId, memberId: "m", processId: "p", rebalanceTimeoutMs: 600_000, endpointEpoch: 0 };
    return visit(leaves, (memberEpoch) =>
      this.#coordinators.groups.streamsHeartbeat({
        ...CLIENT,
        ...unset,
        ...member,
        memberEpoch,
        topology: memberEpoch === 0 ? topologyOf({ reads: ["t"] }) : null,
        reported: memberEpoch === 0 ? { active: [], standby: [], warmup: [] } : null,
        apiVersion: 1,
      }),
    );
  }

  async sharePartition(groupId: string): Promise<number> {
    const key = { groupId, topicId: this.#store.image.topic("t")!.id, partition: 0 };
    return (await this.#coordinators.shares.states.initialize(key, 1, 0 as Offset))?.errorCode ?? 0;
  }

  async transactionalId(transactionalId: string): Promise<number> {
    const request = { transactionalId, timeoutMs: 60_000, expected: null };
    return (await this.#coordinators.transactions.initProducerId(request)).errorCode;
  }

  async producer(producerId: number, firstSequence = 0, batches = 1): Promise<number> {
    const partition = this.#store.partitions.find("t", 0)!;
    const nowMs = this.#store.clock.wallMs();
    for (let baseSequence = firstSequence; baseSequence < firstSequence + batches; baseSequence++) {
      const result = partition.append([makeBatch(["x"], { producerId, baseSequence, nowMs })], "client");
      if (!result.ok) return result.errorCode;
      await result.settled;
    }
    return 0;
  }

  async acl(name: string): Promise<number> {
    const resource = { resourceType: 2, resourceName: name, patternType: 3 };
    const acl = { ...resource, principal: `User:${name}`, host: "*", operation: 3, permissionType: 3 };
    return firstCode(await this.#store.change((context) => planAclCreation(context, [acl], this.#acls)));
  }

  async quota(entityName: string, value = 1000): Promise<number> {
    const ops = [{ key: "producer_byte_rate", value, remove: false }];
    const alteration = { entity: [{ entityType: "client-id", entityName }], ops };
    return firstCode(await this.#store.change((context) => planClientQuotas(context, [alteration])));
  }

  async user(name: string): Promise<number> {
    const user = { name, mechanism: 1, iterations: 4096, salt: new Uint8Array(16), saltedPassword: new Uint8Array(32) };
    return firstCode(await this.#store.change((context) => planScramCredentials(context, [], [user])));
  }

  async groupConfig(resourceName: string): Promise<number> {
    const configs = [{ name: "consumer.session.timeout.ms", value: "50000", configOperation: 0 }];
    const resources = [{ resourceType: 32, resourceName, configs }];
    return firstCode(await this.#store.change((context) => planIncrementalAlterConfigs(context, resources)));
  }
}

async function visit(leaves: boolean, heartbeat: (memberEpoch: number) => Promise<unknown>): Promise<number> {
  const code = codeOf(await heartbeat(0));
  return leaves && code === 0 ? codeOf(await heartbeat(-1)) : code;
}
