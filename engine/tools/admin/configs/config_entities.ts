import { didYouMean } from "../../../core/base/spelling.ts";
import { UsageError } from "../../../core/model/errors.ts";
import type { Flag, Flags } from "../../shell/command.ts";

/** Kafka's numbers for kinds of config resources, by the name that kafka-configs gives them. */
export const CONFIG_RESOURCES: ReadonlyMap<string, number> = new Map([
  ["topics", 2],
  ["brokers", 4],
  ["broker-loggers", 8],
  ["client-metrics", 16],
  ["groups", 32],
]);

/** Entities that quotas belong to, by the name that kafka-configs gives them. */
export const QUOTA_ENTITIES: ReadonlyMap<string, string> = new Map([
  ["users", "user"],
  ["clients", "client-id"],
  ["ips", "ip"],
]);

/** Flags that name an entity in one: `--topic events` for `--entity-type topics --entity-name events`. */
const SHORT_WAYS: readonly { flag: string; type: string; isDefault: boolean }[] = [
  { flag: "topic", type: "topics", isDefault: false },
  { flag: "broker", type: "brokers", isDefault: false },
  { flag: "broker-logger", type: "broker-loggers", isDefault: false },
  { flag: "client-metrics", type: "client-metrics", isDefault: false },
  { flag: "group", type: "groups", isDefault: false },
  { flag: "user", type: "users", isDefault: false },
  { flag: "client", type: "clients", isDefault: false },
  { flag: "ip", type: "ips", isDefault: false },
  { flag: "broker-defaults", type: "brokers", isDefault: true },
  { flag: "user-defaults", type: "users", isDefault: true },
  { flag: "client-defaults", type: "clients", isDefault: true },
  { flag: "ip-defaults", type: "ips", isDefault: true },
];

/** `name` null: the defaults of the kind (`--entity-default`); undefined: every entity of the kind. */
export interface Entity {
  readonly type: string;
  readonly name: string | null | undefined;
}

export const ENTITY_FLAGS: Record<string, Flag> = {
  "entity-type": {
    kind: "list",
    value: "KIND",
    help: "topics, brokers, broker-loggers, client-metrics, groups, users, clients, ips",
  },
  "entity-name": { kind: "list", value: "NAME", help: "entity name, in the same order as --entity-type" },
  "entity-default": { kind: "switch", help: "use the defaults of the entity type instead of one entity" },
  ...Object.fromEntries(
    SHORT_WAYS.map(
      ({ flag, isDefault, type }) =>
        [
          flag,
          isDefault
            ? { kind: "switch", help: `short for --entity-type ${type} --entity-default` }
            : { kind: "text", value: "NAME", help: `short for --entity-type ${type} --entity-name NAME` },
        ] as const,
    ),
  ),
};

/** What the flags name: one entity, or a user with a client. Throws UsageError. */
export function entitiesOf(flags: Flags): Entity[] {
  const entities: Entity[] = [];
  for (const { flag, isDefault, type } of SHORT_WAYS) {
    if (flags.has(flag)) entities.push({ type, name: isDefault ? null : flags.text(flag)! });
  }
  const names = flags.list("entity-name");
  const types = flags.list("entity-type");
  types.forEach((type, at) => {
    const name = names[at] ?? (flags.switch("entity-default") ? null : undefined);
    entities.push({ type: type.toLowerCase(), name });
  });
  if (names.length > types.length) throw new UsageError("--entity-name without its --entity-type");
  if (entities.length === 0) {
    throw new UsageError(
      "name the entity: --entity-type with --entity-name, or --topic, --broker, --group ...",
    );
  }
  for (const { type } of entities) {
    if (CONFIG_RESOURCES.has(type) || QUOTA_ENTITIES.has(type)) continue;
    const kinds = [...CONFIG_RESOURCES.keys(), ...QUOTA_ENTITIES.keys()];
    throw new UsageError(`--entity-type ${type}: give one of ${kinds.join(", ")}${didYouMean(type, kinds)}`);
  }
  if (entities.length > 1 && entities.some(({ type }) => CONFIG_RESOURCES.has(type))) {
    throw new UsageError("only users and clients can be named together");
  }
  return entities;
}
