/** What the golden node at the feature levels of Kafka 4.4 and its test share. */
import type { Client } from "../../../engine/cluster/client/client.ts";
import { until } from "../../support/programs/until.ts";
import { ask, must } from "./asking.ts";

/** Only features.test.ts may use this host. */
export const NODE = { host: "127.77.3.1", port: 19_092 };
export const WITH_ACLS = ["--set", "authorizer=acl", "--set", "allow.everyone.if.no.acl.found=true"];

export interface FeatureInventory {
  /** Of the topic `jobs`. */
  readonly topicId: string;
}

interface Fetched {
  readonly errorCode: number;
  readonly responses: { partitions: { acquiredRecords: { firstOffset: number; lastOffset: number }[] }[] }[];
}

/** A member of the share group `workers`, which reads `jobs`. */
export class Worker {
  readonly #client: Client;
  readonly #topicId: string;
  readonly #member: { readonly groupId: string; readonly memberId: string };
  #sessionEpoch = 0;

  constructor(client: Client, topicId: string, memberId: string) {
    this.#client = client;
    this.#topicId = topicId;
    this.#member = { groupId: "workers", memberId };
  }

  /** Joins the group, and resolves to the offsets of the first records that it gets. */
  async acquire(): Promise<number[]> {
    await until("the member has joined", async () => {
      await ask(this.#client, "FindCoordinator", { keyType: 0, coordinatorKeys: ["workers"] });
      const joining = { ...this.#member, memberEpoch: 0, subscribedTopicNames: ["jobs"] };
      return (await ask(this.#client, "ShareGroupHeartbeat", joining))["errorCode"] === 0;
    });
    const limits = { maxWaitMs: 100, minBytes: 1, maxRecords: 100, batchSize: 100, forgottenTopicsData: [] };
    const offsets: number[] = [];
    await until("records are shared out", async () => {
      const { errorCode, responses } = await ask<Fetched>(this.#client, "ShareFetch", {
        ...limits,
        ...this.#request([]),
      });
      if (errorCode === 0) this.#sessionEpoch++;
      for (const { firstOffset, lastOffset } of responses[0]?.partitions[0]?.acquiredRecords ?? []) {
        for (let offset = firstOffset; offset <= lastOffset; offset++) offsets.push(offset);
      }
      return offsets.length > 0;
    });
    return offsets;
  }

  /** Gives one acknowledge type for each offset from 0 on. */
  async acknowledge(acknowledgeTypes: readonly number[]): Promise<void> {
    const batch = { firstOffset: 0, lastOffset: acknowledgeTypes.length - 1, acknowledgeTypes };
    await must(this.#client, "ShareAcknowledge", this.#request([batch]));
    this.#sessionEpoch++;
  }

  #request(acknowledgementBatches: readonly object[]) {
    const topics = [{ topicId: this.#topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }];
    return { ...this.#member, shareSessionEpoch: this.#sessionEpoch, topics };
  }
}
