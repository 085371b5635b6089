import type { Codecs } from "../core/model/compression.ts";
import type { Clock } from "./clock.ts";
import type { Disk } from "./disk.ts";
import type { Net } from "./net.ts";
import type { ObjectStore } from "./object_store.ts";
import type { Random } from "./random.ts";
import type { Dialer } from "./tcp_stream.ts";

/** The machine that a node runs on, real or simulated. Only entry points make one. */
export interface Platform {
  readonly clock: Clock;
  readonly random: Random;
  readonly codecs: Codecs;
  /** What other nodes know this machine by, for a listener without a host. */
  readonly hostName: string;
  /** The disk of a data directory. Each has its own, so that one can fail alone. */
  diskOf(dir: string): Disk;
  /** A broker and a controller of one process count their connections apart. */
  netOf(role: NodeRole): Net;
  /** For connections to other nodes. */
  dialerOf(role: NodeRole): Dialer;
  /** Stands for the store of tiered storage that the configuration names. */
  readonly objects?: ObjectStore;
}

export type NodeRole = "broker" | "controller";

/** What a call of the embedding API is about to do to this machine. */
export interface Needs {
  readonly writes: { readonly dir: string } | "temporary" | null;
  readonly listens: boolean;
}
