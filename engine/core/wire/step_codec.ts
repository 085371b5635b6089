/** Decodes and encodes large messages in short steps, between which the caller can yield to the event loop. */
import { compileStepDecoder } from "./compile_decoder.ts";
import type { StepDecoder } from "./compile_decoder.ts";
import { compileStepEncoder } from "./compile_encoder.ts";
import type { StepEncoder } from "./compile_encoder.ts";
import { Reader } from "./reader.ts";
import type { Fields, InputOfFields, Message, ValueOfFields } from "./schema.ts";
import { REQUEST_HEAP_BYTES_MAX } from "./wire_limits.ts";
import { Writer } from "./writer.ts";
import type { Segment } from "./writer.ts";

/** An encoded message is kept in pieces of about this size, so that no step copies all that came before. */
const PIECE_BYTES = 256 * 1024;

const DECODERS = new WeakMap<Message, StepDecoder[]>();
const ENCODERS = new WeakMap<Message, StepEncoder[]>();

/** Like `decode`, for a version that the message has. `bytes` must not change until the last step. */
export function decodeInSteps<F extends Fields>(
  message: Message<F>,
  version: number,
  bytes: Uint8Array,
  start: number,
  end: number,
  heapBytesMax: number = REQUEST_HEAP_BYTES_MAX,
): Generator<void, ValueOfFields<F>, undefined> {
  const decoder = (versionsOf(DECODERS, message)[version] ??= compileStepDecoder(message, version));
  return decoder(new Reader(bytes, start, end, heapBytesMax)) as Generator<void, ValueOfFields<F>, undefined>;
}

/** Like `encode`, for a version that the message has. `value` must not change until the last step. */
export function* encodeInSteps<F extends Fields>(
  message: Message<F>,
  version: number,
  value: InputOfFields<F>,
): Generator<void, Segment[], undefined> {
  const encoder = (versionsOf(ENCODERS, message)[version] ??= compileStepEncoder(message, version));
  const writer = new Writer();
  const segments: Segment[] = [];
  const takePiece = (): void => {
    // A view would keep the writer's larger buffer alive.
    for (const each of writer.takeSegments()) segments.push(each instanceof Uint8Array ? each.slice() : each);
  };
  for (const steps = encoder(writer, value); steps.next().done !== true;) {
    if (writer.length >= PIECE_BYTES || writer.holeCount > 0) takePiece();
    yield;
  }
  takePiece();
  return segments;
}

/** Whether the arrays in `value` have more than `count` elements in all. It looks at no more than that many. */
export function hasMoreElements(value: object, count: number): boolean {
  return elementsLeft(value, count) < 0;
}

function elementsLeft(value: unknown, count: number): number {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return count;
  if (!Array.isArray(value)) {
    let left = count;
    for (const name in value) left = elementsLeft((value as Record<string, unknown>)[name], left);
    return left;
  }
  if (typeof value[0] === "number") return count;
  let left = count - value.length;
  for (let at = 0; at < value.length && left >= 0; at++) left = elementsLeft(value[at], left);
  return left;
}

function versionsOf<Codec>(codecs: WeakMap<Message, Codec[]>, message: Message): Codec[] {
  if (!codecs.has(message)) codecs.set(message, []);
  return codecs.get(message)!;
}
