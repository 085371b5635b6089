/**
 * The protocol's offsets are `TOPIC_PARTITION_OFFSET`: the start of the topic's ID, so that a topic of the same name
 * cannot be mistaken for it, and the Kafka offset after the stream's last record that was read. They mean the same on
 * every node.
 */
import type { Machine } from "../../database/machine.ts";
import { HttpRefusal } from "./reply.ts";
import type { StoredStream } from "./stored_stream.ts";

const DIGITS = 16;
const OFFSET = /^[\da-f]{8}_\d{1,10}_\d{16}$/;
/** The protocol's intervals, which let a proxy join the long polls of many clients. */
const CURSOR_EPOCH_MS = Date.UTC(2024, 9, 9);
const CURSOR_MS = 20_000;
const CURSOR_JITTER_MAX = 180;

export function formatOffset({ offsetPrefix }: StoredStream, offset: number): string {
  return offsetPrefix + String(offset).padStart(DIGITS, "0");
}

/** Null stands for the oldest record. Throws HttpRefusal. */
export function parseOffset(stream: StoredStream, text: string): number | null {
  if (text === "-1") return null;
  if (text === "now") return stream.tail;
  if (!OFFSET.test(text)) throw new HttpRefusal(400, "offset: give -1, now, or a Stream-Next-Offset of this stream");
  const offset = Number(text.slice(-DIGITS));
  if (!text.startsWith(stream.offsetPrefix) || offset < stream.origin) throw deletedStream();
  if (offset <= Math.max(stream.end, stream.tail, stream.target.stableOffset)) return offset;
  throw new HttpRefusal(410, "the offset is beyond the end of the log, which has lost records: read from offset=-1");
}

export function deletedStream(): HttpRefusal {
  return new HttpRefusal(410, "the offset is from a stream that was deleted: read the new one from offset=-1");
}

export function currentCursor({ clock }: Machine): number {
  return Math.floor((clock.wallMs() - CURSOR_EPOCH_MS) / CURSOR_MS);
}

/** Always after the client's, so that its next URL is new to every cache. */
export function nextCursor(machine: Machine, given: string | null): number {
  const current = currentCursor(machine);
  const previous = /^\d{1,15}$/.test(given ?? "") ? Number(given) : -1;
  return previous < current ? current : previous + 1 + machine.random.below(CURSOR_JITTER_MAX);
}
