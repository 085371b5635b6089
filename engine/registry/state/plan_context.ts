import type { ParsedSchemas } from "./parsed_schemas.ts";
import type { RegistryState } from "./registry_state.ts";

/** What a request reads. While a plan is made, no other plan changes the state. */
export interface PlanContext {
  readonly state: RegistryState;
  readonly schemas: ParsedSchemas;
  /** Yields to the event loop if this request has held it for long. Rejects when the request's time is up. */
  readonly giveWay: () => Promise<void>;
}
