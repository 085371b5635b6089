import { ZERO_UUID } from "../../core/base/uuid.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { outcomesOf, withoutRecords } from "../metadata/metadata_writer.ts";
import type { Outcome, PlanContext } from "../metadata/plans/plan.ts";
import { refused, stepsOf } from "../metadata/plans/plan.ts";
import type { CreatedTopic, TopicRequest } from "../metadata/plans/plan_topics.ts";
import { planCreateTopics } from "../metadata/plans/plan_topics.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import type { MetadataQuorum } from "../quorum/metadata_quorum.ts";
import { ignoresCase } from "../store/letter_case.ts";
import type { MetadataAccess } from "../store/metadata_changes.ts";
import type { DirectoryPlace } from "../store/several_directories.ts";
import { CHANGE } from "../store/store_metadata.ts";
import type { Planner, Validation } from "../store/store_metadata.ts";
import type { ControllerRole } from "./controller_role.ts";

const NOT_HERE = refused(ErrorCode.NOT_CONTROLLER, "This server is not the active controller.");

/**
 * ControllerMetadata: the cluster's metadata as the handlers on a controller listener see it.
 *
 * Errors: on an inactive controller, every item of a request fails with NOT_CONTROLLER.
 */
export class ControllerMetadata implements MetadataAccess {
  readonly controller = null;
  readonly clusterId: string;
  readonly nodeId: number;
  readonly #role: ControllerRole;
  readonly #quorum: Pick<MetadataQuorum, "image">;
  readonly #place: DirectoryPlace;

  constructor(
    identity: { readonly clusterId: string; readonly nodeId: number },
    role: ControllerRole,
    quorum: Pick<MetadataQuorum, "image">,
    place: DirectoryPlace,
  ) {
    this.clusterId = identity.clusterId;
    this.nodeId = identity.nodeId;
    this.#role = role;
    this.#quorum = quorum;
    this.#place = place;
  }

  get image(): MetadataImage {
    return this.#quorum.image;
  }

  get config(): BrokerConfig {
    return this.#role.configOf(this.image);
  }

  async change<Result extends Outcome>(plan: Planner<Result>, { validateOnly } = CHANGE): Promise<readonly Result[]> {
    const { active } = this.#role;
    const steps = (context: PlanContext) => (validateOnly ? withoutRecords(stepsOf(plan(context))) : plan(context));
    if (active !== null) return outcomesOf(await active.request(steps));
    // The plan runs only to enumerate the items of the response.
    const context = { image: this.image, config: this.config, newId: () => ZERO_UUID, below: () => 0 };
    const items = Array.from(stepsOf(plan(context)), ({ results }) => results).flat();
    return items.map((result) => ({ ...result, ...NOT_HERE }));
  }

  createTopics(requests: readonly TopicRequest[], how: Validation): Promise<readonly CreatedTopic[]> {
    // The brokers' file systems are unknown here. One that differs from this one refuses to open the second topic.
    const isCaseIgnored = ignoresCase(this.#place);
    return this.change((context) => planCreateTopics(context, requests, isCaseIgnored), how);
  }
}
