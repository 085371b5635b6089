/** The strict form of readiness: whether the cluster can do without any one of its nodes. */
import { describeVoters } from "../cluster/client/described_quorum.ts";
import type { DescribedVoters } from "../cluster/client/described_quorum.ts";
import { partitionRisks, quorumRisks, sicknessRisks } from "../cluster/member/stop_safety.ts";
import { Turn } from "../io/async/turn.ts";
import { ignore, within } from "../io/async/wait.ts";
import type { Clock } from "../io/clock.ts";
import type { Node } from "./node.ts";

const RESPONSE_MS_MAX = 2_000;

export class StopCheck {
  readonly #node: Node;
  readonly #clock: Clock;
  /** Probes share one request, so that they do not pile up behind a controller that hangs. */
  #asking: Promise<DescribedVoters> | null = null;

  constructor(node: Node, clock: Clock) {
    this.#node = node;
    this.#clock = clock;
  }

  /** Resolves to the reasons against stopping a node now. A node outside a cluster has nothing to wait for. */
  async risks(): Promise<string[]> {
    const { broker, controller } = this.#node;
    if (broker?.store.controller === null) return [];
    if (this.#asking === null) {
      this.#asking = this.#describe();
      void this.#asking.catch(ignore).then(() => (this.#asking = null));
    }
    const quorum = await within(this.#clock, RESPONSE_MS_MAX, this.#asking, () => "it does not respond").catch(
      (error: Error) => error.message,
    );
    if (typeof quorum === "string") return [`the active controller cannot describe the quorum: ${quorum}`];
    const image = broker?.store.image ?? controller!.quorum.image;
    const ofPartitions = await partitionRisks(image, new Turn(this.#clock));
    return [...quorumRisks(image, quorum), ...ofPartitions, ...sicknessRisks(quorum)];
  }

  async #describe(): Promise<DescribedVoters> {
    const remote = this.#node.broker?.store.controller ?? null;
    if (remote !== null) return describeVoters({ any: remote.call.bind(remote) });
    const client = await this.#node.controller!.connectLeader();
    return describeVoters({ any: client.call.bind(client) }).finally(() => client.close());
  }
}
