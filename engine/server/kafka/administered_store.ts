import { ZERO_UUID } from "../../core/base/uuid.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import type { Outcome, PlanContext } from "../../cluster/metadata/plan.ts";
import { refused } from "../../cluster/metadata/plan.ts";
import type { CreatedTopic, TopicRequest } from "../../cluster/metadata/plan_topics.ts";
import { planCreateTopics } from "../../cluster/metadata/plan_topics.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { MetadataQuorum } from "../../cluster/quorum/metadata_quorum.ts";
import { Administration } from "../../cluster/store/administration.ts";
import type { Store } from "../../cluster/store/store.ts";
import { CHANGE, refuseGranted } from "../../cluster/store/store_metadata.ts";
import type { Planner, Validation } from "../../cluster/store/store_metadata.ts";
import type { ControllerRole } from "../../cluster/member/controller_role.ts";

/** What the handlers of administrators' requests ask of a store. */
export type Administered = Pick<
  Store,
  | "clusterId" | "nodeId" | "image" | "config" | "controller" | "peers" | "change" | "createTopics"
  | "deleteTopics" | "createPartitions" | "incrementalAlterConfigs" | "alterConfigs" | "describeConfigs"
>;

const NOT_HERE = refused(ErrorCode.NOT_CONTROLLER, "This server is not the active controller.");

/**
 * AdministeredStore: a cluster as its controllers have it, without any data: what administrators change.
 *
 * Errors: every part of a request that reaches another controller than the active one is NOT_CONTROLLER.
 */
export class AdministeredStore extends Administration implements Administered {
  readonly controller = null;
  readonly peers = null;
  readonly clusterId: string;
  readonly nodeId: number;
  readonly #role: ControllerRole;
  readonly #quorum: Pick<MetadataQuorum, "image">;

  constructor(
    identity: { readonly clusterId: string; readonly nodeId: number },
    role: ControllerRole,
    quorum: Pick<MetadataQuorum, "image">,
  ) {
    super();
    this.clusterId = identity.clusterId;
    this.nodeId = identity.nodeId;
    this.#role = role;
    this.#quorum = quorum;
  }

  get image(): MetadataImage {
    return this.#quorum.image;
  }

  get config(): BrokerConfig {
    return this.#role.configOf(this.image);
  }

  async change<Result extends Outcome>(
    plan: Planner<Result>,
    { validateOnly } = CHANGE,
  ): Promise<readonly Result[]> {
    let results: readonly Result[] = [];
    const planned = (context: PlanContext) => {
      const made = plan(context);
      ({ results } = made);
      return validateOnly ? { ...made, records: [] } : made;
    };
    const { active } = this.#role;
    if (active === null) {
      // Only to know which parts the answer has.
      const context = { image: this.image, config: this.config, newId: () => ZERO_UUID, below: () => 0 };
      return plan(context).results.map((result) => ({ ...result, ...NOT_HERE }));
    }
    try {
      return (await active.change(planned)).results;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return refuseGranted(results, error);
    }
  }

  createTopics(requests: readonly TopicRequest[], how: Validation): Promise<readonly CreatedTopic[]> {
    return this.change((context) => planCreateTopics(context, requests), how);
  }
}
