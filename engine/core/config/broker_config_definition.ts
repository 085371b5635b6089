import type { ConfigDefinition, ConfigType, ValueCheck } from "./config_definition.ts";

/** When a broker config may change: at start only, or while running for all nodes or for one. */
export type UpdateMode = "read-only" | "cluster-wide" | "per-broker";

export interface BrokerConfigDefinition<Name extends string = string, Type extends ConfigType = ConfigType>
  extends ConfigDefinition {
  readonly name: Name;
  readonly type: Type;
  readonly update: UpdateMode;
  /** Not described to clients. */
  readonly internal: boolean;
}

/** What most configs do not need to say. */
export interface BrokerConfigRest {
  readonly check?: ValueCheck | undefined;
  readonly update?: UpdateMode;
  readonly internal?: boolean;
}

export function define<Name extends string, Type extends ConfigType>(
  name: Name,
  type: Type,
  fallback: string | null,
  documentation: string,
  rest: BrokerConfigRest = {},
): BrokerConfigDefinition<Name, Type> {
  const { check = null, update = "read-only", internal = false } = rest;
  return { name, type, fallback, check, documentation, update, internal };
}
