/** Exports the matches of a search, a piece for each call. Partitions follow one another, each in offset order. */
import { csvLine } from "../../core/base/csv.ts";
import { printable } from "../../core/base/printable.ts";
import { CompressionError } from "../../core/model/compression.ts";
import { RecordsError } from "../../core/model/records.ts";
import type { StoredRecord } from "../../core/model/records.ts";
import { Turn } from "../../io/async/turn.ts";
import { isJson, jsonOnOneLine } from "../client/json_members.ts";
import { decodedRecordJson, recordJson } from "../client/record_json.ts";
import { PARTS, lossOf } from "../client/registry/record_codec.ts";
import type { ApiRequest } from "./browser/api.ts";
import type { Exported, SearchRange } from "./browser/message_api.ts";
import { RecordFields, parsePath } from "./field_paths.ts";
import type { FieldPath } from "./field_paths.ts";
import { MessageDecoder } from "./message_decoder.ts";
import type { DecodedRecord } from "./message_decoder.ts";
import { Needle, looksBinary } from "./needle.ts";
import { fetchBatches, hasKey } from "./records.ts";
import type { RequestContext } from "./request_context.ts";
import { CALL_MS, keyOfQuery, lengthOf, searchScope } from "./search.ts";

const FETCH_BYTES = 256 * 1024;
/** A call ends with the record that brings its text to this length. */
const TEXT_LENGTH = 1024 * 1024;
const LOSS_NOTE = "some messages have Protobuf fields that are not in their schema: only exact bytes keep them";
const BASE64_PREFIX = "base64:";
const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });

export async function exportMessages(context: RequestContext, query: ApiRequest<"export">): Promise<Exported> {
  const { notes, ranges, skipped, topic } = await searchScope(context, { ...query, after: null });
  const { committed, format, rowsMax } = query;
  const key = keyOfQuery(query);
  const paths = query.columns.map(parsePath);
  const needle = new Needle(query.text);
  const decoder = new MessageDecoder(context, query);
  const turn = new Turn(context.clock);
  const call = new Turn(context.clock, CALL_MS);
  let text = "";
  let count = 0;
  let isLossy = false;
  const isFull = (): boolean => count === rowsMax || text.length >= TEXT_LENGTH;

  const add = async (partition: number, record: StoredRecord): Promise<void> => {
    const decoded = format === "raw" && query.text === "" ? null : await decoder.decode(record);
    if (query.text !== "" && !(await needle.isInLarge(decoded!.readable, turn))) return;
    count++;
    isLossy ||= format !== "raw" && PARTS.some((part) => lossOf(decoded![part]) !== null);
    if (format === "raw") text += `${recordJson(topic.name, partition, record)}\n`;
    else if (format === "csv") text += csvRow(partition, decoded!, paths);
    else text += `${decodedRecordJson(topic.name, partition, record, decoded!)}\n`;
  };

  /** Returns the first offset that is still unread. */
  const readSome = async ({ from, partition, to }: SearchRange): Promise<number> => {
    const reading = { topic, partition, offset: from, only: key && { key, to }, bytesMax: FETCH_BYTES, committed };
    const batches = (await fetchBatches(context, reading)).filter((batch) => batch.to > from);
    for (const batch of batches) {
      try {
        for (const record of await batch.open()) {
          if (turn.isOver) await turn.next();
          if (record.offset >= to) return to;
          if (record.offset >= from && hasKey(record, key)) await add(partition, record);
          if (isFull()) return record.offset + 1;
        }
      } catch (error) {
        if (!(error instanceof RecordsError || error instanceof CompressionError)) throw error;
        notes.push(`partition ${partition}: the batch at ${batch.from} is left out: ${error.message}`);
      }
      if (batch.to >= to || call.isOver) return batch.to;
    }
    return batches.at(-1)?.to ?? to;
  };

  const rest = ranges.filter(({ from, to }) => from < to);
  while (rest.length > 0) {
    const from = await readSome(rest[0]);
    if (from < rest[0].to) rest[0] = { ...rest[0], from };
    else rest.shift();
    if (isFull() || call.isOver) break;
  }
  if (decoder.failure !== null) notes.push(`some messages are not decoded: ${decoder.failure}`);
  if (isLossy) notes.push(LOSS_NOTE);
  const head = format === "csv" ? csvLine(["partition", "offset", "time", ...query.columns, "headers", "note"]) : "";
  return { topicId: topic.id, head, text, count, rest, passed: lengthOf(ranges) - lengthOf(rest), skipped, notes };
}

function csvRow(partition: number, decoded: DecodedRecord, paths: readonly FieldPath[]): string {
  const { headers, offset, timestamp } = decoded.readable;
  const fields = new RecordFields(decoded.readable);
  const problems = PARTS.flatMap((part) => {
    const decoding = decoded[part];
    if (decoding !== null && "problem" in decoding) return [`the ${part} is not decoded: ${decoding.problem}`];
    const loss = lossOf(decoding);
    return loss === null ? [] : [`in the ${part}, ${loss}`];
  });
  const time = new Date(timestamp);
  const cells = [
    String(partition),
    String(offset),
    timestamp < 0 || Number.isNaN(time.getTime()) ? String(timestamp) : time.toISOString(),
    ...paths.map((path) => cellOf(fields.at(path)) ?? ""),
    headers.length === 0 ? "" : JSON.stringify(headers.map(({ key, value }) => [key, cellOf(value)])),
    problems.join("; "),
  ];
  return `${cells.map(escaped).join(",")}\n`;
}

function escaped(cell: string): string {
  // A negative number is no formula, and a spreadsheet should calculate with it.
  if (/^(-\d+(\.\d+)?)?$/.test(cell)) return cell;
  // The escaping of other text would double JSON's backslashes. JSON keeps its meaning on one printable line.
  const isStructure = /^\s*[{["]/.test(cell) && isJson(cell);
  return csvLine([isStructure ? printable(jsonOnOneLine(cell).trim()) : cell]).slice(0, -1);
}

function cellOf(bytes: Uint8Array | null): string | null {
  if (bytes === null) return null;
  const text = UTF8.decode(bytes);
  return looksBinary(text) || text.startsWith(BASE64_PREFIX)
    ? BASE64_PREFIX + Buffer.from(bytes).toString("base64")
    : text;
}
