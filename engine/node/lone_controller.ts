import type { RequestMeter } from "../server/kafka/call.ts";
import type { Disk } from "../io/disk.ts";
import type { Net } from "../io/net.ts";
import type { Dialer } from "../io/bun/tcp.ts";
import { clusterIdOf } from "../cluster/member/join_cluster.ts";
import { holdAll } from "../cluster/store/held_directories.ts";
import type { StoreOptions } from "../cluster/store/store.ts";
import { openIdentity } from "../cluster/store/store_start.ts";
import { ControllerNode } from "./controller_node.ts";

export interface LoneControllerOptions extends StoreOptions {
  readonly disk: Disk;
  readonly net: Net;
  readonly dialer: Dialer;
  readonly hostName?: string;
  readonly requestMeter?: RequestMeter;
}

/** A controller without a broker beside it, and the data directory that it holds. */
export interface LoneController {
  readonly node: ControllerNode;
  readonly clusterId: string;
  /** Resolves to false when the disk did not take all that a clean stop writes. */
  stop(): Promise<boolean>;
}

/** Throws DataDirectoryError or UsageError, with one line that says what to do. */
export function startController(options: LoneControllerOptions): LoneController {
  const { clock, config, dir, disk, random } = options;
  const clusterId = clusterIdOf(disk, dir, config);
  const expected = { clusterId, nodeId: config.nodeId };
  const holding = { ...options, hasPeers: true, expected, configNow: () => config };
  const { directory, environment, first } = holdAll(holding);
  try {
    const { directoryId } = openIdentity({ directory: first, config, disk, clock, random, clusterId });
    const { wasCleanlyClosed } = directory;
    const node = new ControllerNode({ ...options, environment, directoryId, clusterId, wasCleanlyClosed });
    node.start();
    return {
      node,
      clusterId,
      async stop() {
        const isWhole = await node.stop();
        await directory.close(undefined, isWhole);
        return isWhole && !directory.hasCloseFailed;
      },
    };
  } catch (error) {
    directory.abandon(false);
    throw error;
  }
}
