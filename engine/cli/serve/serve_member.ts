import { hostname } from "node:os";
import { DirectDialer } from "../../io/bun/direct_dialer.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { SystemNet } from "../../io/bun/net_system.ts";
import { SYSTEM_DIALER } from "../../io/bun/tcp.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { ClusterRole } from "../../core/config/member_config.ts";
import { ControllerNode } from "../../node/controller_node.ts";
import { OwnSource } from "../../node/own_source.ts";
import { joinCluster } from "../../cluster/member/join_cluster.ts";
import type { JoinOptions } from "../../cluster/member/join_cluster.ts";
import type { Store, StoreOptions } from "../../cluster/store/store.ts";
import { tellOfQuorum } from "./node_log.ts";

/** Others take over what this broker leads, which takes a second or two. Nobody may be there to do so. */
const LEAVE_MS_MAX = 30_000;

/** The broker of this process as one of several. */
export interface Membership {
  readonly store: Store;
  /** Null: this process is none of the controllers. */
  readonly quorum: ControllerNode["quorum"] | null;
  /** Those of its controller listeners. */
  readonly gates: ControllerNode["gates"];
  /** Resolves with the signal, or with the reason why this broker can be no part of the cluster any more. */
  readonly ended: Promise<string>;
  readonly isExcluded: boolean;
  /** Resolves when the cluster has taken it into service, or it is to stop. */
  ready(): Promise<void>;
  /** Resolves when others have taken over, or do not in time. */
  leave(): Promise<void>;
}

/** For a process that is one of the controllers, too. */
function ownSource(
  options: StoreOptions,
  net: SystemNet,
  made: (node: ControllerNode) => void,
): NonNullable<JoinOptions["ownSource"]> {
  return ({ directory: { wasCleanlyClosed }, directoryId, environment }, clusterId, leader) => {
    const parts = { ...options, environment, directoryId, wasCleanlyClosed, clusterId };
    const node = new ControllerNode({ ...parts, net, dialer: SYSTEM_DIALER, hostName: hostname() });
    made(node);
    return new OwnSource(node, leader);
  };
}

/** Rejects with UsageError when `signal`, which ends this process, comes first. */
export async function join(
  options: StoreOptions,
  signal: Promise<string>,
  role: ClusterRole,
): Promise<Membership> {
  const { clock, logger } = options;
  const cancelled = signal.then((name): never => {
    throw new UsageError(`ended by ${name} before the cluster took this broker in`);
  });
  cancelled.catch(() => {}); // also when it comes later
  const disk = systemDisk({ readOnly: false });
  let quorum: Membership["quorum"] = null;
  let gates: Membership["gates"] = new Map();
  const made = (node: ControllerNode) => {
    gates = node.gates;
    quorum = node.quorum;
    tellOfQuorum(quorum, logger, clock);
  };
  const { failed, member, store } = await joinCluster({
    ...options, disk, dialer: new DirectDialer(disk.native), hostName: hostname(), cancelled,
    ...(role === "both" && { ownSource: ownSource(options, new SystemNet(disk.native), made) }),
  });
  let isExcluded = false;
  const excluded = failed.catch((error: Error) => {
    isExcluded = true;
    return error.message;
  });
  const isRemoved = () => !store.image.brokers.has(store.nodeId);
  const removed = new Promise<string>((resolve) => store.onImage(() => {
    // The others may need its vote.
    if (isRemoved() && quorum?.controllers.has(store.nodeId) !== true) resolve("removed from the cluster");
  }));
  return {
    store,
    quorum,
    gates,
    ended: Promise.race([signal, excluded, removed]),
    get isExcluded() {
      return isExcluded;
    },
    async ready() {
      await Promise.race([member.ready(), signal, failed]);
    },
    async leave() {
      if (isExcluded || isRemoved()) return member.stop();
      const late = Promise.withResolvers<void>();
      const cancel = clock.after(LEAVE_MS_MAX, () => {
        logger.warn("the cluster does not let this broker go in time: it leaves all the same");
        late.resolve();
      });
      await Promise.race([member.leave(), late.promise]);
      cancel();
      member.stop();
    },
  };
}
