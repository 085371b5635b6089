import { UsageError } from "../../../core/model/errors.ts";

export interface RegistryResponse {
  readonly status: number;
  readonly body: string;
}

/** Sends a GET to a schema registry. `path` is percent-encoded, and `query` has no "?". Throws RegistryClientError. */
export type RegistryTransport = (path: string, query: string) => Promise<RegistryResponse>;

/** "missing" and "invalid" concern one schema. After "denied" or "unavailable", nothing is known about it. */
export type RegistryFault = "missing" | "invalid" | "denied" | "unavailable";

/** Its message contains no secret. */
export class RegistryClientError extends UsageError {
  readonly fault: RegistryFault;

  constructor(fault: RegistryFault, message: string) {
    super(message);
    this.fault = fault;
  }
}
