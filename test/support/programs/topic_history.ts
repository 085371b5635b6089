import { expect } from "bun:test";
import { ZERO_UUID } from "../../../engine/core/base/uuid.ts";
import { type Client, ConnectionLost } from "../../../engine/cluster/client/client.ts";
import type { TimestampMs } from "../../../engine/core/model/offsets.ts";
import { plainBatch } from "../../../engine/core/model/records.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import { deleteTopicsRequest, deleteTopicsResponse } from "../../../engine/core/wire/api/20_delete_topics.ts";
import { crc32c } from "../../../native/crc32c.ts";
import { connect, createTopic } from "./load.ts";

/** Between two changes: others want the disk, too. */
const PAUSE_MS = 30;
const PARTITIONS = 5;
/** The last version that knows topics by name. */
const NAMED_VERSION = 12;

/**
 * Topics made and deleted along the way: what was acknowledged must be so after the crash. `areWritten`: a record
 * goes into each partition, for only then has it a directory.
 */
export class TopicHistory {
  readonly existing = new Set<string>();
  readonly deleted = new Set<string>();
  readonly #areWritten: boolean;
  #count = 0;
  #isFrozen = false;

  constructor({ areWritten = false } = {}) {
    this.#areWritten = areWritten;
  }

  /** One creation and, from the third on, one deletion; until the connection is lost. */
  async change(port: number): Promise<void> {
    this.#isFrozen = false;
    let client: Client | null = null;
    try {
      client = await connect(port);
      for (;;) {
        await this.#changeOne(client);
        if (this.#isFrozen) return;
        await Bun.sleep(PAUSE_MS);
      }
    } catch (error) {
      if (!(error instanceof ConnectionLost)) throw error;
    } finally {
      client?.close();
    }
  }

  async #changeOne(client: Client): Promise<void> {
    const name = `made-${this.#count++}`;
    await createTopic(client, { name, partitions: PARTITIONS, configs: { "retention.ms": String(1_000_000 + this.#count) } });
    if (this.#areWritten) await writeToAll(client, name);
    if (this.#isFrozen) return;
    this.existing.add(name);
    if (this.existing.size <= 2) return;
    const victim = [...this.existing][0]!;
    this.existing.delete(victim); // from here on either is right, until the answer is there
    const answer = await client.call(
      { request: deleteTopicsRequest, response: deleteTopicsResponse },
      { topics: [{ name: victim, topicId: ZERO_UUID }], topicNames: [victim], timeoutMs: 120_000 },
    );
    if (this.#isFrozen) return;
    expect(answer.responses[0]!.errorCode).toBe(0);
    this.deleted.add(victim);
  }

  /** Answers that come from now on do not count: the device has been copied. */
  freeze(): void {
    this.#isFrozen = true;
  }

  async verify(port: number): Promise<string[]> {
    const client = await connect(port);
    const answer = await client.call(
      { request: metadataRequest, response: metadataResponse },
      { topics: null, allowAutoTopicCreation: false },
    );
    client.close();
    const names = new Set(answer.topics.map((topic) => topic.name));
    return [
      ...[...this.existing].filter((name) => !names.has(name)).map((name) => `${name} was created and is gone`),
      ...[...this.deleted].filter((name) => names.has(name)).map((name) => `${name} was deleted and is back`),
    ];
  }
}

async function writeToAll(client: Client, name: string): Promise<void> {
  const records = plainBatch([{ value: new TextEncoder().encode(name) }], Date.now() as TimestampMs, crc32c);
  const partitionData = Array.from({ length: PARTITIONS }, (_, index) => ({ index, records }));
  const calls = { request: produceRequest, response: produceResponse };
  const topicData = [{ name, partitionData }];
  const answer = await client.call(calls, { acks: -1, timeoutMs: 120_000, topicData }, NAMED_VERSION);
  for (const { errorCode } of answer.responses[0]!.partitionResponses) expect(errorCode).toBe(0);
}
