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
  /** The host name advertised for a listener without a host. */
  readonly hostName: string;
  /** The disk of a data directory. Each has its own, so that one can fail alone. */
  diskOf(dir: string): Disk;
  /** A broker and a controller in one process count their connections separately. */
  netOf(role: NodeRole): Net;
  /** For connections to other nodes. */
  dialerOf(role: NodeRole): Dialer;
  /** Overrides the configured object store for tiered storage. */
  readonly objects?: ObjectStore;
}

export type NodeRole = "broker" | "controller";

/** The system access that a call of the embedding API requires. */
export interface Needs {
  readonly writes: { readonly dir: string } | "temporary" | null;
  readonly listens: boolean;
  /** It only talks to a server, and so can do without native code. */
  readonly isClient?: boolean;
}
