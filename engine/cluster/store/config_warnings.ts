import type { Logger } from "../../io/logger.ts";
import { groupConfigProblems } from "../metadata/configs/group_configs.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { ConfigResourceType } from "../metadata/image.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { clusterRole } from "../../core/config/member_config.ts";
import { PARTITION_LIMIT_CONFIGS } from "../../core/config/partition_limits.ts";
import type { Problem } from "../../core/model/problem.ts";
import { harmfulConfigs, stateKeptIn } from "../../core/config/internal_topic_config.ts";
import { topicConfigsInvalidReason } from "../../core/config/topic_config.ts";

/** Limits the warnings, because a changed bound can invalidate the configs of thousands of groups. */
const GROUPS_LOGGED_MAX = 10;

/** An invalid config, or a conflict between several. */
interface ConfigWarning {
  readonly what: string;
  readonly reason: string;
}

/**
 * Warns once about each stored config that is not applied as written, and tracks the current ones. An earlier release
 * or Kafka accepted them, so the broker starts anyway and uses a valid value.
 */
export class ConfigWarnings {
  readonly #logger: Logger;
  readonly #logged = new Set<string>();
  #ofBroker: readonly ConfigWarning[] = [];
  #ofGroups: readonly ConfigWarning[] = [];
  readonly #ofTopics = new Map<string, ConfigWarning>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  tellBroker(config: BrokerConfig): void {
    const leftOut = "a dynamic broker config is ignored: delete it, or set another value";
    const contradiction = "broker configs conflict: Apache Kafka would not start with them";
    this.#ofBroker = [
      ...config.leftOut.map((reason) => ({ what: leftOut, reason })),
      ...config.ineffective.map((reason) => ({ what: "a setting is not applied as written", reason })),
      ...config.contradictions().map(({ text }) => ({ what: contradiction, reason: text })),
    ];
    for (const warning of this.#ofBroker) this.#warnOnce(warning);
    // Not a problem for /health, because the controllers may have the same file.
    for (const { name } of PARTITION_LIMIT_CONFIGS) {
      if (!config.isSet(name) || clusterRole(config) !== "broker") continue;
      const reason = `set ${name} on the controllers too, or with \`millrace configs --alter --entity-type brokers\``;
      this.#warnOnce({ what: "a limit in the properties of a node that is no controller has no effect", reason });
    }
  }

  tellGroups(config: BrokerConfig, image: MetadataImage): void {
    const found: ConfigWarning[] = [];
    for (const { name, type, values } of image.configResources()) {
      if (type !== ConfigResourceType.GROUP || found.length === GROUPS_LOGGED_MAX) continue;
      const [reason] = groupConfigProblems(config, values);
      if (reason === undefined) continue;
      found.push({ what: `configs of the group ${name} are not applied as written`, reason });
    }
    this.#ofGroups = found;
    for (const warning of found) this.#warnOnce(warning);
  }

  /** Checks again if there were problems, which may have been fixed. */
  followGroups(config: BrokerConfig, image: MetadataImage): void {
    if (this.#ofGroups.length > 0) this.tellGroups(config, image);
  }

  tellTopic(config: BrokerConfig, name: string, own: ReadonlyMap<string, string>): void {
    const reason =
      topicConfigsInvalidReason(own, [], (definition) => config.topicDefault(definition)) ??
      harmReason(config, name, own);
    if (reason === null) return;
    const warning = { what: `a config of the topic ${name} is not applied as written`, reason };
    this.#ofTopics.set(name, warning);
    this.#warnOnce(warning);
  }

  /** Called when the topic is reconfigured or deleted. */
  forgetTopic(name: string): void {
    this.#ofTopics.delete(name);
  }

  /** Called when topic defaults change. Returns the topics to check again. */
  forgetTopics(): readonly string[] {
    const names = [...this.#ofTopics.keys()];
    this.#ofTopics.clear();
    return names;
  }

  *problems(): Generator<Problem, void, undefined> {
    for (const { reason, what } of [...this.#ofBroker, ...this.#ofGroups]) yield problem(what, reason);
    for (const [topic, { reason, what }] of this.#ofTopics) yield { ...problem(what, reason), topic };
  }

  #warnOnce({ reason, what }: ConfigWarning): void {
    const line = `${what}: ${reason}`;
    if (this.#logged.has(line)) return;
    this.#logged.add(line);
    this.#logger.warn(what, { reason });
  }
}

/** Checks only the topic's own configs. A broker's default retention is not meant for internal topics. */
function harmReason(config: BrokerConfig, name: string, own: ReadonlyMap<string, string>): string | null {
  const state = stateKeptIn(name);
  if (state === null || own.size === 0) return null;
  const [harmful] = harmfulConfigs(name, config.logConfig(new Map([["retention.bytes", "-1"], ...own])));
  return harmful === undefined ? null : `${harmful} would lose ${state}`;
}

function problem(what: string, reason: string): Problem {
  return { kind: "config_not_in_force", reason: `${what}: ${reason}` };
}
