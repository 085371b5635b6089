/** What a connection needs to know of a request and its response, whatever the protocol. */
import { assert } from "../../core/base/assert.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import { RecordsHole } from "../../core/wire/writer.ts";
import type { Writer } from "../../core/wire/writer.ts";
import type { FileRange } from "../../storage/segment/read_plan.ts";

/** One request, from its dispatch until its response is written. */
export interface Exchange {
  readonly header: {
    /** What the request counts for in the memory budget. */
    readonly frameBytes: number;
  };
  readonly takenUpAt: MonotonicMs;
  /** Null until the response is ready. */
  readonly reply: object | null;
  /** False: the handler still needs the request's bytes after the response. */
  readonly isDoneWithBytes: boolean;
  /** False: the handler has decoded all that it needs, and may wait without holding the request's bytes. */
  holdsBytes: boolean;
  /** Its records go to logs. Once they are appended, the logs' data directories account for its bytes. */
  readonly write?: "queued" | "appended" | null;
  /** Where its frame begins in the byte stream of the connection. */
  streamAt: number;
  /** Makes a parked handler respond immediately with the data that it has. */
  readonly onHurry: (() => void) | null;
  /** Another request that has to wait for this one hurries it. */
  readonly givesWay?: boolean;
  /** The connection has closed. */
  readonly onAbandoned: (() => void) | null;
  readonly expiry?: Expiry | null;
  writeAnswer(writer: Writer): void;
}

/** A handler that waits until a deadline, and needs no timer of its own because its connection is swept anyway. */
export interface Expiry {
  onSweep(now: MonotonicMs): void;
}

/** The reply of a request that has no response at all (acks=0). */
export const NO_ANSWER = {
  writeBody(): void {
    assert(false, "a reply that is never written");
  },
};

/** Where the bytes of file ranges belong in a response. */
export class FileHole extends RecordsHole {
  readonly ranges: readonly FileRange[];

  constructor(ranges: readonly FileRange[], length: number) {
    super(length);
    this.ranges = ranges;
  }
}
