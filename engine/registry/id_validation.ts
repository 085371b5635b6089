import { UNPACKED_BYTES_MAX, batchesIn, packedRecordsOf } from "../core/model/batch_run.ts";
import type { SchemaValidation, SubjectStrategy } from "../core/config/registry_configs.ts";
import { Codec, CompressionError } from "../core/model/compression.ts";
import type { Codecs } from "../core/model/compression.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import { RecordsError, readRecords } from "../core/model/records.ts";
import type { StoredRecord } from "../core/model/records.ts";
import { Turn } from "../io/async/turn.ts";
import { ignore, within } from "../io/async/wait.ts";
import type { Clock } from "../io/clock.ts";
import type { RegistryRequest, RegistryResponse } from "../server/kafka/registry_service.ts";
import type { BatchRefusal } from "../storage/log/append_result.ts";
import type { IdNames } from "./api/routes_schemas.ts";
import { PARTS, type Part, nameInHeader, schemaHeaderOf, schemaIdOf } from "./formats/framing.ts";
import { needsNoSchema } from "./schemaless_records.ts";

/** A permanently deleted id is accepted for about this long. */
const FRESH_MS = 30_000;
/** Waiting batches fill their disk's write queue, which other topics share, so the producer must retry instead. */
const WAIT_MS_MAX = 1_000;
const ACCEPTED_MAX = 10_000;
const RECORDS_PER_LOOK = 256;

class RegistryUnavailable extends Error {}

/**
 * IdValidation: checks that the records of a batch have a schema id or GUID that is registered for their topic. It does
 * not decode them. Accepted ids are cached and rechecked in the background, so producers continue during a failover.
 *
 * Owner: the Registry. Errors: none.
 */
export class IdValidation {
  readonly #clock: Clock;
  readonly #codecs: Codecs;
  readonly #ask: (request: RegistryRequest) => Promise<RegistryResponse>;
  /** When each was last checked. */
  readonly #accepted = new Map<string, number>();
  /** After a timeout, the batches behind it fail without waiting. */
  #silentUntilMs = -Infinity;

  constructor(clock: Clock, codecs: Codecs, ask: (request: RegistryRequest) => Promise<RegistryResponse>) {
    this.#clock = clock;
    this.#codecs = codecs;
    this.#ask = ask;
  }

  async check(
    topic: string,
    rules: SchemaValidation | null,
    pieces: readonly Uint8Array[],
    erasureId: string | null = null,
  ): Promise<BatchRefusal | null> {
    const checks = PARTS.flatMap((side) => {
      const strategy = rules?.[side] ?? null;
      return strategy === null ? [] : [{ side, strategy, passed: new Set<number | string>() }];
    });
    const turn = new Turn(this.#clock);
    try {
      let batchIndex = -1;
      for (const record of await this.#recordsOf(pieces)) {
        if (++batchIndex % RECORDS_PER_LOOK === 0 && turn.isOver) await turn.next();
        if (needsNoSchema(record, erasureId)) continue;
        for (const { passed, side, strategy } of checks) {
          const bytes = record[side];
          if (bytes === null) continue;
          const header = schemaHeaderOf(record, side)?.value ?? null;
          const id = header === null ? schemaIdOf(bytes) : nameInHeader(header);
          if (id === null) return invalid(batchIndex, `the ${side} has no schema id: use a schema registry serializer`);
          if (passed.has(id)) continue;
          const problem = await this.#cachedProblemOf(id, topic, side, strategy);
          if (problem !== null) return invalid(batchIndex, problem);
          passed.add(id);
        }
      }
      return null;
    } catch (error) {
      // Every producer retries after NOT_ENOUGH_REPLICAS.
      if (error instanceof RegistryUnavailable)
        return { errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, message: error.message };
      if (!(error instanceof RecordsError || error instanceof CompressionError)) throw error;
      return { errorCode: ErrorCode.INVALID_RECORD, message: error.message };
    }
  }

  /** The log itself refuses anything but exactly one batch. */
  async #recordsOf(pieces: readonly Uint8Array[]): Promise<Iterable<StoredRecord>> {
    const bytes = pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces);
    const [span] = batchesIn(bytes, 0, bytes.length);
    const packed = span === undefined ? null : packedRecordsOf(bytes, span);
    if (packed === null) return [];
    if (packed.codec === Codec.none) return readRecords(bytes, 0, packed.bytes);
    return readRecords(bytes, 0, await this.#codecs.decompress(packed.codec, packed.bytes, UNPACKED_BYTES_MAX));
  }

  async #cachedProblemOf(
    id: number | string,
    topic: string,
    side: Part,
    strategy: SubjectStrategy,
  ): Promise<string | null> {
    const key = `${id} ${side} ${strategy} ${topic}`;
    const checkedMs = this.#accepted.get(key);
    const nowMs = this.#clock.monotonicMs();
    if (checkedMs !== undefined && nowMs - checkedMs < FRESH_MS) return null;
    const lookUp = (): Promise<string | null> => this.#remember(key, this.#problemOf(id, topic, side, strategy));
    if (checkedMs !== undefined) {
      this.#accepted.set(key, nowMs);
      lookUp().catch(ignore); // the id stays accepted while the registry is unavailable
      return null;
    }
    const unavailable = (): never => {
      throw new RegistryUnavailable(`schema id ${id} cannot be validated now: the schema registry does not respond`);
    };
    if (nowMs < this.#silentUntilMs) unavailable();
    return within(this.#clock, WAIT_MS_MAX, lookUp(), () => {
      this.#silentUntilMs = this.#clock.monotonicMs() + WAIT_MS_MAX;
      return unavailable();
    });
  }

  async #remember(key: string, checked: Promise<string | null>): Promise<string | null> {
    const problem = await checked;
    if (this.#accepted.size >= ACCEPTED_MAX) this.#accepted.clear();
    if (problem === null) this.#accepted.set(key, this.#clock.monotonicMs());
    else this.#accepted.delete(key);
    return problem;
  }

  async #problemOf(id: number | string, topic: string, side: Part, strategy: SubjectStrategy): Promise<string | null> {
    const path = `/schemas/${typeof id === "number" ? "ids" : "guids"}/${id}/names`;
    const { body, status } = await this.#ask({ method: "GET", path, query: "", body: "" });
    if (status === 404) return `the ${side} has schema id ${id}, which is not registered`;
    if (status !== 200) throw new RegistryUnavailable(`schema id ${id} cannot be validated now: ${body}`);
    const { recordNames, subjects } = JSON.parse(body) as IdNames;
    const prefix = strategy === "TopicRecordNameStrategy" ? `${topic}-` : "";
    const expected = strategy === "TopicNameStrategy" ? [`${topic}-${side}`] : recordNames.map((name) => prefix + name);
    if (expected.some((subject) => subjects.includes(subject))) return null;
    // A record name would tell a producer something about a schema that it may not read.
    const where = strategy === "TopicNameStrategy" ? `subject ${expected[0]}` : `the subject of ${strategy}`;
    return `the ${side} has schema id ${id}, which is not registered under ${where}`;
  }
}

function invalid(batchIndex: number, message: string): BatchRefusal {
  return { errorCode: ErrorCode.INVALID_RECORD, message, recordErrors: [{ batchIndex, message }] };
}
