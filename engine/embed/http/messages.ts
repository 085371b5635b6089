/** Converts between HTTP bodies and the values of records. No I/O. */
import type { FetchedRecord } from "../../database/records.ts";
import { utf8Of } from "../../io/text_bytes.ts";
import { decodeText } from "../database/record_format.ts";
import { HttpRefusal } from "./reply.ts";

export const JSON_TYPE = "application/json";
/** A default batch of the protocol's client can have this many. */
const MESSAGES_MAX = 1 << 20;
/** Each message repeats the key, so a small body could otherwise become a huge write. */
const KEYS_BYTES_MAX = 64 << 20;
/** Fits the default of max.message.bytes with any key. */
const PIECE_BYTES_MAX = 1_040_000;
const LINE_FEED = 0x0a;
const UTF8_TAIL_MASK = 0xc0;
const UTF8_TAIL = 0x80;
const QUOTE = 0x22;
const COMMA = 0x2c;
const BACKSLASH = 0x5c;
const SPACE = 0x20;
const OPEN_ARRAY = 0x5b;
const CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
const lenientUtf8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** The part of a content type that counts in comparisons. */
export function mediaTypeOf(contentType: string): string {
  const end = contentType.indexOf(";");
  return (end < 0 ? contentType : contentType.slice(0, end)).trim().toLowerCase();
}

/** The values of a body's records. JSON is cut and not encoded again, so large numbers keep their digits. */
export function messagesOf(body: Uint8Array, mediaType: string, key: string): Uint8Array[] {
  if (body.length === 0) return [];
  if (mediaType !== JSON_TYPE) return piecesOf(body);
  try {
    JSON.parse(decodeText(body));
  } catch {
    throw new HttpRefusal(400, "the body is not JSON in UTF-8: correct it, or use a stream of another content type");
  }
  const whole = trimmed(body, 0, body.length);
  if (whole[0] !== OPEN_ARRAY) return [whole];
  return elementsOf(whole, Math.min(MESSAGES_MAX, Math.floor(KEYS_BYTES_MAX / Buffer.byteLength(key))));
}

/** A read can end after any piece, so none ends within a character or a CRLF. */
function piecesOf(body: Uint8Array): Uint8Array[] {
  if (body.length <= PIECE_BYTES_MAX) return [body];
  let end = PIECE_BYTES_MAX;
  if (body[end] === LINE_FEED) end--;
  while (end > PIECE_BYTES_MAX - 4 && (body[end]! & UTF8_TAIL_MASK) === UTF8_TAIL) end--;
  return [body.subarray(0, end), ...piecesOf(body.subarray(end))];
}

/** `array` is valid JSON. */
function elementsOf(array: Uint8Array, countMax: number): Uint8Array[] {
  const elements: Uint8Array[] = [];
  for (let at = 1, start = 1, depth = 0; at < array.length; at++) {
    const byte = array[at];
    if (byte === QUOTE) {
      for (at++; array[at] !== QUOTE; at++) if (array[at] === BACKSLASH) at++;
    } else if (depth === 0 && (byte === COMMA || byte === CLOSE_ARRAY)) {
      const element = trimmed(array, start, at);
      if (element.length > 0 && elements.push(element) > countMax) {
        throw new HttpRefusal(413, `the array has over ${countMax} messages: send them in several requests`);
      }
      start = at + 1;
    } else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) depth++;
    else if (byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) depth--;
  }
  return elements;
}

function trimmed(json: Uint8Array, from: number, to: number): Uint8Array {
  let start = from;
  let end = to;
  while (start < end && json[start]! <= SPACE) start++;
  while (end > start && json[end - 1]! <= SPACE) end--;
  return json.subarray(start, end);
}

/** The content of a response. `withKeys` is for a whole partition, whose messages say where they belong. */
export function contentOf(records: readonly FetchedRecord[], mediaType: string, withKeys: boolean): Uint8Array {
  if (mediaType === JSON_TYPE) {
    return utf8Of(`[${records.map((record) => (withKeys ? envelopeOf(record) : jsonOf(record.value))).join(",")}]`);
  }
  return Buffer.concat(records.flatMap(({ value }) => (typeof value === "string" ? utf8Of(value) : (value ?? []))));
}

function envelopeOf({ key, offset, timestamp, value }: FetchedRecord): string {
  const keyText = key === null || typeof key === "string" ? key : lenientUtf8.decode(key);
  return `{"offset":${offset},"timestamp":${timestamp},"key":${JSON.stringify(keyText)},"value":${jsonOf(value)}}`;
}

/** A Kafka producer can write anything, and one such record must not make the rest of a stream unreadable. */
function jsonOf(value: FetchedRecord["value"]): string {
  if (value === null) return "null";
  let text: string | null = null;
  try {
    text = typeof value === "string" ? value : decodeText(value);
    JSON.parse(text);
    return text;
  } catch {
    return JSON.stringify(text ?? { base64: Buffer.from(value).toString("base64") });
  }
}

export function isTextType(mediaType: string): boolean {
  return mediaType === JSON_TYPE || mediaType.startsWith("text/");
}

/** The `data:` lines of an event. Every line break starts a new one, so content cannot forge a field or an event. */
export function dataLinesOf(content: Uint8Array, mediaType: string): string {
  if (!isTextType(mediaType)) return `data:${Buffer.from(content).toString("base64")}\n`;
  const lines = lenientUtf8.decode(content).split(/\r\n|\r|\n/);
  // A reader drops one space after the colon.
  return lines.map((line) => `data:${line.startsWith(" ") ? " " : ""}${line}\n`).join("");
}
