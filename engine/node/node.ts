/** A node as its owner sees it, whatever its roles are. */
import type { Problems } from "../core/model/problem.ts";
import type { ClusterMember } from "../cluster/member/cluster_member.ts";
import type { Store } from "../cluster/store/store.ts";
import type { StoreOptions } from "../cluster/store/store_parts.ts";
import type { BrokerConfig } from "../core/config/broker_config.ts";
import type { HostAndPort } from "../core/config/member_config.ts";
import type { Logger } from "../io/logger.ts";
import type { RegistryPort, RegistryPortOptions } from "../registry/registry_port.ts";
import type { Broker, BrokerOptions } from "../server/kafka/broker.ts";
import type { RequestMeter } from "../server/kafka/call.ts";
import type { ZooConfig, ZooService } from "../zookeeper/zoo_cfg.ts";
import type { ControllerNode } from "./controller_node.ts";
import type { ZnodeService } from "./znode_service.ts";

export interface NodeOptions extends Pick<StoreOptions, "adopt" | "tuning">, Pick<BrokerOptions, "apis" | "listeners"> {
  readonly config: BrokerConfig;
  /** The data directories, that with the metadata log first. */
  readonly dirs: readonly [string, ...string[]];
  readonly logger: Logger;
  /** Rejects to cancel joining the cluster; startup then fails with that error. */
  readonly cancelled?: Promise<never>;
  /** For a single node whose store this process may have open already. */
  readonly openStore?: () => Promise<Store>;
  /** A single node lets others join it: see NodeEnd. */
  readonly mayGrow?: boolean;
  /** Counts the requests of a node that is only a controller. */
  readonly requestMeter?: RequestMeter;
  /** Gets the sources of what can hold up a broker's start in a cluster. */
  readonly startProblems?: Problems;
  readonly events?: NodeEvents;
  /** The node also serves ZooKeeper's protocol. A later fault of the znodes ends only their service. */
  readonly znodes?: ZooService;
  /** The broker also serves the schema registry's REST API. */
  readonly registry?: RegistryPortOptions | undefined;
}

/** A node that serves only ZooKeeper's protocol. */
export interface ZooKeeperOptions {
  readonly zookeeper: ZooConfig;
  readonly logger: Logger;
}

export interface ZnodeRole {
  /** Null: the cluster has no tree yet, or the service has ended. */
  readonly service: ZnodeService | null;
  /** In the order of the configuration's ports. */
  readonly addresses: readonly HostAndPort[];
  /** Why the service has ended. */
  readonly fault: Error | null;
}

/** Startup and shutdown hooks, for logging and the simulation's checks. */
export interface NodeEvents {
  /** The controller has read its directory, and has not talked to another node yet. */
  controllerOpened?(controller: ControllerNode): void;
  /** Before any client is served. */
  storeOpened?(store: Store): void;
  /** After the last client has gone. */
  storeClosing?(store: Store): void;
}

/** Why a node cannot go on. */
export type NodeEnd =
  | { readonly kind: "removed" }
  | { readonly kind: "excluded"; readonly error: Error }
  /** A second node is joining. The owner stops this one, and starts it again with `config`. */
  | { readonly kind: "growing"; readonly config: BrokerConfig };

export interface Node {
  readonly clusterId: string;
  readonly nodeId: number;
  /** Each is null where the node does not have that role. A single node has no separate controller. */
  readonly broker: Broker | null;
  readonly controller: ControllerNode | null;
  readonly znodes: ZnodeRole | null;
  /** Absent unless the options asked for it. */
  readonly registry?: Pick<RegistryPort, "port" | "url">;
  /** Null unless the node is a broker in a cluster. */
  readonly member: ClusterMember | null;
  /** Resolves when the cluster has taken the node into service. Rejects if it is excluded before. */
  readonly ready: Promise<void>;
  /** Resolves when the node cannot go on; its owner then calls `stop`. */
  readonly ended: Promise<NodeEnd>;
  /**
   * Gives other brokers up to `handOverMsMax` to take over its leaderships, drains the connections, and closes the data
   * directories. Resolves to false if a write needed for a clean shutdown failed.
   */
  stop(handOverMsMax?: number): Promise<boolean>;
}
