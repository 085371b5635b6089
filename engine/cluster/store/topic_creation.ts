import { outcomesOf } from "../metadata/metadata_writer.ts";
import type { Outcome, PlanContext } from "../metadata/plans/plan.ts";
import { DONE, refused } from "../metadata/plans/plan.ts";
import type { CreatedTopic, TopicRequest } from "../metadata/plans/plan_topics.ts";
import { planCreateTopics } from "../metadata/plans/plan_topics.ts";
import { topicsIgnoringCase } from "../metadata/topics_ignoring_case.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { REMOTE_METADATA_TOPIC, isInternalTopic } from "../../core/model/topic_name.ts";
import { ignoresCase } from "./letter_case.ts";
import type { Validation } from "./store_metadata.ts";
import type { StoreParts } from "./store_parts.ts";

/** Creates topics on a single node. The log directories first forget deleted topics of the same names. */
export async function createOwnTopics(
  { directory, metadata, places }: Pick<StoreParts, "directory" | "metadata" | "places">,
  requests: readonly TopicRequest[],
  how: Validation,
): Promise<readonly CreatedTopic[]> {
  const isCaseIgnored = places.some(ignoresCase);
  const plan = (context: PlanContext) => planCreateTopics(context, requests, isCaseIgnored);
  const isTwinDeleting = (name: string): boolean =>
    isCaseIgnored && topicsIgnoringCase(metadata.image, name).some((twin) => metadata.isDeleting(twin.name));
  const isRemembered = ({ name }: TopicRequest) =>
    metadata.isDeleting(name) || isTwinDeleting(name) || directory.isForgetting(name);
  for (;;) {
    let mustWait = false;
    // Decided within the change, because a deletion may be queued before it.
    const created = await metadata.change((context) => {
      mustWait = !how.validateOnly && requests.some(isRemembered);
      return mustWait ? [] : plan(context);
    }, how);
    if (!mustWait) return created;
    try {
      await metadata.drained();
      await directory.persistDeletions();
    } catch (failure) {
      if (!(failure instanceof KafkaError)) throw failure;
      return outcomesOf({ results: await metadata.change(plan, { validateOnly: true }), failure, committedResults: 0 });
    }
  }
}

export type CreateTopics = (requests: TopicRequest[]) => Promise<readonly Outcome[]>;

/** Topics that are being created because a client named them. Clients that name one share its creation. */
export class OnDemandTopics {
  readonly #creating = new Map<string, Promise<Outcome>>();

  create(name: string, create: CreateTopics): Promise<Outcome> {
    if (isInternalTopic(name) || name === REMOTE_METADATA_TOPIC) {
      const text = `${name} is an internal topic and is not created on demand`;
      return Promise.resolve(refused(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, text));
    }
    const underWay = this.#creating.get(name);
    if (underWay !== undefined) return underWay;
    const request = { name, numPartitions: -1, replicationFactor: -1, assignments: [], configs: [] };
    const created = create([request])
      .then(
        ([result]) => {
          const isThere = result!.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS;
          return isThere ? DONE : { errorCode: result!.errorCode, errorMessage: result!.errorMessage };
        },
        (error: unknown) => {
          if (!(error instanceof KafkaError)) throw error;
          return refused(ErrorCode.LEADER_NOT_AVAILABLE, error.message); // no controller: clients retry this
        },
      )
      .finally(() => this.#creating.delete(name));
    this.#creating.set(name, created);
    return created;
  }
}
