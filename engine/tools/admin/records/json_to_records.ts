import { UsageError } from "../../../core/model/errors.ts";
import type { RecordHeader } from "../../../core/model/records.ts";
import type { Flags } from "../../shell/command.ts";
import { headersOfFlags, refuseUtf16, separatorOfFlags } from "./lines_to_records.ts";
import type { LineReader, LineRecord, ProduceTarget } from "./lines_to_records.ts";
import { parseRecordJson } from "../../client/record_json.ts";
import { SkippedLines } from "./skipped_lines.ts";

/** Strips a byte-order mark, which is not valid JSON. */
const fromUtf8 = new TextDecoder("utf-8", { fatal: true });

/** Converts each line of JSON to a record, for `millrace produce --from-json`. */
export class JsonToRecords implements LineReader {
  readonly #headers: readonly RecordHeader[];
  readonly #skipped = new SkippedLines();
  #oldestMs = Number.POSITIVE_INFINITY;
  readonly #hasRegistry: boolean;
  count = 0;

  /** Throws UsageError. */
  constructor(flags: Flags) {
    if (separatorOfFlags(flags) !== null) {
      throw new UsageError("a key separator does not go with --from-json: the keys are in the JSON");
    }
    this.#headers = headersOfFlags(flags);
    this.#hasRegistry = flags.has("registry");
  }

  recordOf(line: Uint8Array): LineRecord | null {
    const number = this.#skipped.current(this.count);
    if (number === 1) refuseUtf16(line);
    const text = decodeLine(line, number);
    if (text.trim() === "") {
      this.#skipped.skipCurrent(this.count);
      return null;
    }
    try {
      const record = parseRecordJson(text, this.#hasRegistry);
      const { headers = [], timestamp = -1 } = record;
      if (timestamp >= 0) this.#oldestMs = Math.min(this.#oldestMs, timestamp);
      this.count++;
      return { ...record, headers: [...headers, ...this.#headers] };
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      throw new UsageError(`line ${number}: ${error.message}`, { cause: error });
    }
  }

  lineOf(place: number): number {
    return this.#skipped.lineOf(place);
  }

  remarks({ configs, name, nowMs }: ProduceTarget): string[] {
    if (this.#oldestMs === Number.POSITIVE_INFINITY) return [];
    if (configs.get("message.timestamp.type") === "LogAppendTime") {
      return [`${name} has message.timestamp.type=LogAppendTime: the broker replaced the timestamps`];
    }
    const retentionMs = Number(configs.get("retention.ms") ?? -1);
    const deletes = configs.get("cleanup.policy")?.includes("delete") === true && retentionMs >= 0;
    if (!deletes || nowMs - this.#oldestMs <= retentionMs) return [];
    const advice = `millrace configs --alter --topic ${name} --add-config retention.ms=-1`;
    const what = `some records are older than retention.ms of ${name}`;
    return [`${what}, and will be deleted within a day: \`${advice}\` keeps them`];
  }
}

function decodeLine(line: Uint8Array, number: number): string {
  try {
    return fromUtf8.decode(line);
  } catch (error) {
    throw new UsageError(`line ${number}: it is not UTF-8: save the file as UTF-8`, { cause: error });
  }
}
