import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError } from "../core/model/errors.ts";

/**
 * ObjectStore: a bucket of S3, a folder, or a simulated one.
 * The contract tests are in test/support/objects/contract.ts.
 *
 * Invariant: a key has a whole object or none. Nothing is atomic over two keys.
 *
 * Errors: every call rejects with ObjectStoreError, after a bounded number of attempts.
 */
export interface ObjectStore {
  /** For messages. It holds no secret. */
  readonly name: string;
  /** Resolves when the store has the object durably, and has confirmed its size and its checksum. */
  put(key: string, source: ByteSource): Promise<void>;
  get(key: string, range?: ByteRange): Promise<Uint8Array>;
  /** Succeeds if the object does not exist. */
  remove(key: string): Promise<void>;
  /** Removes partial uploads of this key that a crash during `put` left behind. */
  removeUnfinished(key: string): Promise<void>;
  /** `folder` is empty or ends with a slash. */
  list(folder: string): AsyncIterable<ListedObject>;
  /** Calls that are under way, and later ones, reject. */
  close(): void;
}

export interface ByteRange {
  readonly position: number;
  readonly length: number;
}

export interface ByteSource {
  readonly sizeBytes: number;
  /**
   * Called for consecutive ranges; a rejection fails `put`. It may fill and return `spare`, one of its earlier results,
   * to reduce garbage collection.
   */
  read(range: ByteRange, spare?: Uint8Array): Promise<Uint8Array>;
}

export interface ListedObject {
  readonly key: string;
  readonly sizeBytes: number;
}

export class ObjectStoreError extends KafkaError {
  /** The store works, and has no such object. */
  readonly isMissing: boolean;

  constructor(message: string, isMissing = false) {
    super(ErrorCode.KAFKA_STORAGE_ERROR, message);
    this.isMissing = isMissing;
  }
}

export function bytesSource(bytes: Uint8Array): ByteSource {
  return {
    sizeBytes: bytes.length,
    read: ({ length, position }) => Promise.resolve(bytes.subarray(position, position + length)),
  };
}

/** Consecutive ranges that make up `sizeBytes`; none for 0. */
export function* rangesOf(sizeBytes: number, lengthMax: number): Generator<ByteRange> {
  for (let position = 0; position < sizeBytes; position += lengthMax) {
    yield { position, length: Math.min(lengthMax, sizeBytes - position) };
  }
}
