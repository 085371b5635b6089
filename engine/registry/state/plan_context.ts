import type { ParsedSchemas } from "./parsed_schemas.ts";
import type { RegistryState } from "./registry_state.ts";

/** What a request reads. While a plan is made, no other plan changes the state. */
export interface PlanContext {
  readonly state: RegistryState;
  readonly schemas: ParsedSchemas;
  /** Runs a step that parses or compares, once other work has had its turn. Rejects when the request's time is up. */
  readonly paced: <Result>(step: () => Result) => Promise<Result>;
}
