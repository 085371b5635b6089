/** The configs of share groups' dead-letter queues (KIP-1191). */
import { define } from "./broker_config_definition.ts";

/** The topic config that allows brokers to write dead letters to a topic. */
export const DEAD_LETTER_TOPIC_CONFIG = "errors.deadletterqueue.group.enable";

export const DEAD_LETTER_CONFIGS = [
  define(
    "errors.deadletterqueue.auto.create.topics.enable",
    "boolean",
    "false",
    "Create a share group's dead-letter topic when it is first needed.",
    { update: "cluster-wide" },
  ),
  define(
    "errors.deadletterqueue.topic.name.prefix",
    "string",
    "dlq.",
    "The prefix that the name of a dead-letter topic must have; empty for none.",
    { update: "cluster-wide" },
  ),
] as const;
