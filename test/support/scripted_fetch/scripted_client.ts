import { deepStrictEqual as same } from "node:assert";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { numberedBatch } from "./batches.ts";
import type { Answer, ModelLog, Position } from "./model.ts";
import { FOLLOWER_ID } from "./rig.ts";
import { PARTITIONS } from "./setting.ts";
import type { Setting } from "./setting.ts";
import type { Response, WireClient } from "./wire_client.ts";

const NO_LIMIT = 1 << 24;

/** ScriptedClient: goes on where the last response has ended, and compares each response with the model's. */
export class ScriptedClient {
  readonly wire: WireClient;
  readonly offsets = PARTITIONS.map(() => 0);
  readonly #setting: Setting;
  #sessionId = 0;
  #sessionEpoch = 0;
  /** What the session has of each partition, and what it has told. */
  #asked: readonly Position[] = [];
  readonly #told: string[] = [];
  /** For each fetch without a response, the partitions with a new leader epoch, which the session must tell again. */
  readonly #retold: (readonly number[])[] = [];

  constructor(wire: WireClient, setting: Setting) {
    this.wire = wire;
    this.#setting = setting;
  }

  /** Takes the leader epochs from `logs`, and a new offset if its own is out of range and was refused. */
  fetch(logs: readonly ModelLog[]): readonly Position[] {
    const { batches, hasSession, isRecent, maxWaitMs, minBatches, reader } = this.#setting;
    const positions = logs.map(({ epoch, start }, index) => {
      if (this.offsets[index] === -1) this.offsets[index] = start;
      return { offset: this.offsets[index]!, epoch: isRecent ? epoch : -1 };
    });
    const named = PARTITIONS.filter((index) => !Bun.deepEquals(positions[index], this.#asked[index]));
    const partitions = named.map((partition) => {
      const { epoch, offset } = positions[partition]!;
      return { partition, currentLeaderEpoch: epoch, fetchOffset: offset, partitionMaxBytes: NO_LIMIT };
    });
    this.wire.send(partitions, {
      replicaId: reader === "follower" ? FOLLOWER_ID : -1,
      maxWaitMs,
      minBytes: (minBatches - 1) * numberedBatch(batches, 0).length + 1,
      sessionId: this.#sessionId,
      sessionEpoch: hasSession ? this.#sessionEpoch++ : -1,
    });
    this.#retold.push(named.filter((index) => positions[index]!.epoch !== this.#asked[index]?.epoch));
    if (hasSession) this.#asked = positions;
    return positions;
  }

  expect(expected: readonly (readonly Answer[])[]): void {
    const responses = this.wire.receive();
    same({ responses: responses.length }, { responses: expected.length });
    same({ strayBytes: this.wire.received.length }, { strayBytes: 0 });
    responses.forEach((response, index) => this.#compare(response, expected[index]!));
  }

  #compare({ errorCode, responses, sessionId }: Response, answers: readonly Answer[]): void {
    same([errorCode, sessionId !== 0], [ErrorCode.NONE, this.#setting.hasSession]);
    for (const index of this.#retold.shift()!) this.#told[index] = "";
    const told = responses
      .flatMap(({ partitions }) => partitions)
      .toSorted((one, other) => one.partitionIndex - other.partitionIndex)
      .map((one) => lineOf({ ...one, index: one.partitionIndex, batches: [one.records as Uint8Array] }));
    same(told, answers.filter((answer) => this.#sessionId === 0 || this.#isNews(answer)).map(lineOf));
    this.#sessionId = sessionId;
    for (const { batches, errorCode, highWatermark, index, logStartOffset } of answers) {
      this.#told[index] = `${highWatermark} ${logStartOffset}`;
      this.offsets[index] = errorCode === ErrorCode.OFFSET_OUT_OF_RANGE ? -1 : this.offsets[index]! + batches.length;
    }
  }

  #isNews({ batches, errorCode, highWatermark, index, logStartOffset }: Answer): boolean {
    return (
      errorCode !== ErrorCode.NONE || batches.length > 0 || this.#told[index] !== `${highWatermark} ${logStartOffset}`
    );
  }
}

function lineOf({
  batches,
  errorCode,
  highWatermark,
  index,
  logStartOffset,
}: Omit<Answer, "errorCode"> & { errorCode: number }): string {
  const bytes = Buffer.concat(batches);
  const records = `${bytes.length} bytes with hash ${Bun.hash(bytes)}`;
  return `${index}: error ${errorCode}, offsets ${logStartOffset} to ${highWatermark}, ${records}`;
}
