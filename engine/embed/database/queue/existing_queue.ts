/** For tools, which must neither create nor configure a queue, and leave its upkeep to the programs. */
import { jobsTopicOf, stateTopicOf } from "../../../core/model/queue_names.ts";
import { codecOf } from "../record_format.ts";
import type { RemoteBackend } from "../remote/remote_backend.ts";
import type { Session } from "../session.ts";
import { TopicPartitions } from "../topic_partitions.ts";
import { OpenQueue, QueueHandle } from "./queue.ts";
import { QueueTopics } from "./queue_topics.ts";

/** Its values are bytes. Null if one of its topics is missing. `backend` is that of the session. */
export async function findQueue(session: Session, backend: RemoteBackend, name: string): Promise<QueueHandle | null> {
  backend.requireQueues();
  const jobs = await backend.existingTopic(jobsTopicOf(name));
  const state = await backend.existingTopic(stateTopicOf(name));
  if (jobs === null || state === null) return null;
  const topics = new QueueTopics(name, new TopicPartitions(session, jobs), new TopicPartitions(session, state));
  return new QueueHandle(new OpenQueue(topics, false), codecOf("bytes"));
}
