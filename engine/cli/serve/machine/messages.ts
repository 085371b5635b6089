/** What a supervisor and the process of one of its brokers tell each other. */
import type { Listener } from "../../../core/config/listener.ts";
import type { HostAndPort } from "../../../core/config/member_config.ts";
import type { Problem } from "../../../core/model/problem.ts";
import type { LocalRoute } from "../../../io/runtime/local_routes.ts";
import type { Properties } from "../../../node/member_state.ts";
import type { Scrape } from "../../../server/metrics/exposition.ts";
import type { Health } from "../../../server/net/health.ts";
import type { FlagValues } from "../../../tools/shell/command.ts";
import type { BrokerUsage, Neighbour } from "../../../tools/ui/broker_usage.ts";
import type { NodePlan } from "../serve_node.ts";
import type { UiAddress } from "../serve_ui.ts";

/** Set for `serve` if it is to wait for an assignment. */
export const SUPERVISED_VARIABLE = "MILLRACE_SUPERVISED";

/** The supervisor reads the configuration once, so a broker that it restarts has the same as the others. */
export interface Assignment extends Omit<NodePlan, "flags" | "config"> {
  readonly version: string;
  readonly slot: number;
  /** How many brokers share the machine. */
  readonly brokers: number;
  readonly flags: FlagValues;
  readonly properties: Properties;
  /** These also override what the broker derives from its place in the cluster. */
  readonly overrides: Properties;
  /** The supervisor's warnings about the configuration, for /health and the web UI. */
  readonly problems: readonly Problem[];
  readonly ui: UiAddress | null;
  /** As far as they are known. A "routes" message replaces them. */
  readonly routes: readonly LocalRoute[];
}

/** What the further brokers derive their addresses from. It is known once the first has found its place. */
export interface FirstPlace {
  readonly listeners: readonly Listener[];
  readonly advertised: readonly Listener[];
  readonly controllers: readonly Listener[];
  /** Where other nodes reach its controller. Null if it runs none. */
  readonly controller: HostAndPort | null;
  readonly interBrokerListener: string;
  /** False for a single node that no other has joined. */
  readonly isMember: boolean;
  /** Its controller.quorum.auto.grow.enable, as a member of a cluster. */
  readonly isGrowing: boolean;
}

export interface ServingBroker {
  readonly nodeId: number;
  readonly addresses: readonly string[];
  readonly dirs: readonly string[];
  readonly budgetBytes: number;
  readonly processors: number;
  /** What the broker would print if it ran alone. */
  readonly text: string;
  readonly ui: UiAddress | null;
}

export interface Replies {
  readonly health: Health;
  readonly serving: readonly string[];
  readonly strict: readonly string[];
  readonly metrics: Scrape | null;
  readonly metricsWithoutNames: Scrape | null;
  /** How many partitions the metadata assigns to the broker. Null while it starts. */
  readonly replicas: number | null;
  /** Null while it starts. */
  readonly usage: BrokerUsage | null;
}

export type Question = keyof Replies;

export type ToBroker =
  | { readonly kind: "start"; readonly assignment: Assignment }
  | { readonly kind: "routes"; readonly routes: readonly LocalRoute[] }
  | { readonly kind: "ask"; readonly question: Question }
  | { readonly kind: "neighbours"; readonly neighbours: readonly Neighbour[] }
  | { readonly kind: "stop"; readonly signal: string };

export type FromBroker =
  | { readonly kind: "placed"; readonly place: FirstPlace }
  | { readonly kind: "ready"; readonly broker: ServingBroker }
  | { readonly kind: "reply"; readonly question: Question; readonly reply: Replies[Question] }
  | { readonly kind: "signalled"; readonly signal: string }
  | { readonly kind: "shed" }
  | { readonly kind: "askNeighbours" }
  | { readonly kind: "removed"; readonly replicas: number }
  | { readonly kind: "failed"; readonly reason: string; readonly isDataGone: boolean };
