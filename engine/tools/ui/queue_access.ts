/** Opens a job queue for a user who may use it. The brokers check the rest, but see only this node's address. */
import { jobsTopicOf, stateTopicOf } from "../../core/model/queue_names.ts";
import { findQueue } from "../../embed/database/queue/existing_queue.ts";
import type { QueueHandle } from "../../embed/database/queue/queue.ts";
import { untilAborted } from "../../io/async/wait.ts";
import type { Need } from "../../server/security/authorizer.ts";
import { DESCRIBE_GROUP, DESCRIBE_TOPIC, READ_TOPIC, WRITE_ID, WRITE_TOPIC } from "../../server/security/needs.ts";
import { Refusal } from "./refusal.ts";
import { may } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";

type Right = readonly [need: Need, wording: string, nameOf: (queue: string) => string];

const READ_STATE: Right = [READ_TOPIC, "Read on the topic", stateTopicOf];
const COUNT: readonly Right[] = [
  READ_STATE,
  [READ_TOPIC, "Read on the topic", jobsTopicOf],
  [DESCRIBE_GROUP, "Describe on the group", jobsTopicOf],
];
const PERMISSIONS = {
  "count the jobs": COUNT,
  "see the dead jobs": [READ_STATE, [DESCRIBE_TOPIC, "Describe on the topic", jobsTopicOf]],
  "retry the dead jobs": [
    ...COUNT,
    [WRITE_TOPIC, "Write on the topic", stateTopicOf],
    [WRITE_TOPIC, "Write on the topic", jobsTopicOf],
    [WRITE_ID, "Write on the transactional IDs with the prefix", () => "millrace-"],
  ],
} satisfies Record<string, readonly Right[]>;

export type QueueUse = keyof typeof PERMISSIONS;

/** Throws Refusal. Checks permissions first, so an unauthorized user cannot tell whether the queue exists. */
export async function openQueue(context: RequestContext, name: string, use: QueueUse): Promise<QueueHandle> {
  const lacking = PERMISSIONS[use].filter(([need, , nameOf]) => !may(context, need, nameOf(name)));
  if (lacking.length > 0) {
    const permissions = lacking.map(([, wording, nameOf]) => `${wording} ${nameOf(name)}`).join(", ");
    throw new Refusal("forbidden", `to ${use}, ${context.permissions!.principal.name} needs ${permissions}`);
  }
  const { backend, session } = await context.link.database();
  const exists = [jobsTopicOf(name), stateTopicOf(name)].every((topic) => context.image.topic(topic) !== undefined);
  const queue = exists ? await findQueue(session, backend, name) : null;
  if (queue === null) throw missingQueue(name);
  return queue;
}

export function missingQueue(name: string): Refusal {
  return new Refusal("missing", `there is no queue ${name}`);
}

/** Stops a read that waits for a broker, since the library would retry for longer than a view can wait. */
export async function bounded<Result>(
  { clock }: RequestContext,
  ms: number,
  read: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const stop = new AbortController();
  const late = `no result within ${ms / 1_000} seconds: a broker of this queue may be down or busy`;
  const cancel = clock.after(ms, () => stop.abort(new Refusal("away", late)));
  try {
    return await untilAborted(read(stop.signal), stop.signal);
  } finally {
    cancel();
  }
}
