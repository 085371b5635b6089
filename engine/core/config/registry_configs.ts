/** The topic configs of the schema registry. Those for validation have Confluent's names. */

/** Marks `_schemas` as the built-in registry's: no client can write to it, and it cannot be deleted. */
export const REGISTRY_MANAGED_CONFIG = "schema.registry.managed";

export const RELEASE_ADVICE =
  "To release the topic, restart the brokers without --registry-port and run: " +
  `millrace configs --alter --topic _schemas --delete-config ${REGISTRY_MANAGED_CONFIG}`;

export const VALIDATION_CONFIGS = {
  key: { enable: "confluent.key.schema.validation", strategy: "confluent.key.subject.name.strategy" },
  value: { enable: "confluent.value.schema.validation", strategy: "confluent.value.subject.name.strategy" },
} as const;

export const REGISTRY_CONFIGS: readonly string[] = [
  REGISTRY_MANAGED_CONFIG,
  ...Object.values(VALIDATION_CONFIGS).flatMap(({ enable, strategy }) => [enable, strategy]),
];

const STRATEGIES = ["TopicNameStrategy", "RecordNameStrategy", "TopicRecordNameStrategy"] as const;
export type SubjectStrategy = (typeof STRATEGIES)[number];

const JAVA_PACKAGE = "io.confluent.kafka.serializers.subject.";
export const STRATEGY_NAMES: readonly string[] = [...STRATEGIES, ...STRATEGIES.map((name) => JAVA_PACKAGE + name)];

/** How the subject of keys and values is found. Null: that side is not validated. */
export type SchemaValidation = Readonly<Record<"key" | "value", SubjectStrategy | null>>;

/** Returns null if nothing is validated. */
export function schemaValidationOf(valueOf: (name: string) => unknown): SchemaValidation | null {
  const [key = null, value = null] = Object.values(VALIDATION_CONFIGS).map(({ enable, strategy }) =>
    valueOf(enable) === true ? ((valueOf(strategy) as string).replace(JAVA_PACKAGE, "") as SubjectStrategy) : null,
  );
  return key === null && value === null ? null : { key, value };
}
