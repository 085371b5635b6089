import type { Admin, ITopicConfig } from "kafkajs";
import { eventually } from "./suite_broker.ts";
import type { BrokerUnderTest } from "./suite_broker.ts";

/**
 * Kafka's broker learns of a topic after the controller has responded, and KafkaJS's own wait for the leaders fails if
 * the topic is still unknown. Millrace has to pass that wait.
 */
export async function createKnownTopic({ kind }: BrokerUnderTest, admin: Admin, topic: ITopicConfig): Promise<boolean> {
  const isNew = await admin.createTopics({ topics: [topic], waitForLeaders: kind === "millrace" });
  if (kind === "kafka")
    await eventually(
      () => admin.listTopics(),
      (names) => names.includes(topic.topic),
    );
  return isNew;
}
