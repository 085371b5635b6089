import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { Properties } from "../../../node/member_state.ts";
import { systemEnvironment } from "../../../tools/images/host_environment.ts";
import { jaasFileProperties } from "../../../tools/images/jaas_file.ts";
import { parseServerProperties } from "../../../tools/shell/server_properties.ts";
import type { Assignment } from "./messages.ts";

/** `place` is the broker's in its cluster. The supervisor has logged the warnings. Throws UsageError. */
export function configOf(assignment: Assignment, place: Properties = new Map()): BrokerConfig {
  const properties = new Map([...assignment.properties, ...place, ...assignment.overrides]);
  const ofJaas = jaasFileProperties(properties, systemEnvironment(), ignore);
  const { config, problems } = parseServerProperties(new Map([...properties, ...ofJaas]));
  if (config === null) throw new UsageError(problems.join("; "));
  return config;
}
