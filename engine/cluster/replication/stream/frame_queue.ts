import { probe } from "../../../core/base/probes.ts";
import { copyFrame } from "../../../core/wire/frame_splitter.ts";
import type { Frame } from "../../../core/wire/frame_splitter.ts";
import { decodeStreamFrame } from "../../../core/wire/stream_frame.ts";
import type { StreamFrame } from "../../../core/wire/stream_frame.ts";
import type { Disk } from "../../../io/disk.ts";
import type { ScannedBatches } from "../../../io/batch_scanner.ts";
import { PINNED_BYTES_MIN, Pins } from "../../../io/pins.ts";

export interface ArrivedFrame {
  readonly frame: StreamFrame;
  /** Keep its batches valid, until the taker releases them. Null: it is a copy. */
  readonly pins: Pins | null;
  /** Null: the appends verify the batches. Undefined: a thread is verifying them. */
  scanned: ScannedBatches | undefined;
}

export interface FrameTaker {
  /** The disk of any partition in the frame. */
  readonly diskOf: (frame: StreamFrame) => Disk | undefined;
  /** Called once for each frame, also after the stream has ended. */
  readonly take: (arrived: ArrivedFrame) => void;
}

/** FrameQueue: has threads verify the checksums of large frames, and passes all frames on in their order. */
export class FrameQueue {
  readonly #taker: FrameTaker;
  readonly #waiting: ArrivedFrame[] = [];

  constructor(taker: FrameTaker) {
    this.#taker = taker;
  }

  /** Throws WireError. */
  add(bytes: Frame): void {
    const isSmall = bytes.length < PINNED_BYTES_MIN;
    const frame = decodeStreamFrame(isSmall ? copyFrame(bytes) : bytes);
    const arrived: ArrivedFrame = { frame, pins: isSmall ? null : pinsOf(bytes), scanned: null };
    const disk = frame.batches.length === 0 ? undefined : this.#taker.diskOf(frame);
    this.#waiting.push(arrived);
    // Inside the client, a failed assertion of the log would pass for a lost connection.
    const scanner = disk?.scanner;
    if (scanner?.scans(bytes.length) !== true) return queueMicrotask(this.#passOn);
    probe("frame is verified on a thread");
    arrived.scanned = undefined;
    void scanner.scan(frame.batches, "replicated").then((scanned) => {
      arrived.scanned = scanned;
      this.#passOn();
    });
  }

  readonly #passOn = (): void => {
    while (this.#waiting[0]?.scanned !== undefined) this.#taker.take(this.#waiting.shift()!);
  };
}

function pinsOf({ bytes, rest }: Frame): Pins {
  const pins = new Pins();
  pins.add(bytes);
  for (const piece of rest) pins.add(piece);
  return pins;
}
