import type { Cluster } from "../../../cluster/client/cluster.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import type { Message } from "../../../core/wire/schema.ts";
import type { Client } from "../../../cluster/client/client.ts";
import type { Machine } from "../../../database/machine.ts";
import { FinalError } from "../../../tools/client/operations.ts";
import type { Operations } from "../../../tools/client/operations.ts";
import type { Encoding } from "../../../tools/client/producer.ts";

/** What all parts of one connection share. */
export interface Link {
  readonly machine: Machine;
  readonly cluster: Cluster;
  readonly operations: Operations;
  readonly encoding: Encoding;
}

/** The broker is Apache Kafka, or an earlier release. */
export class Unsupported extends FinalError {
  constructor(feature: string) {
    const reason = "Kafka's protocol has no such request, and this broker is not Millrace 0.4 or later";
    super(ErrorCode.UNSUPPORTED_VERSION, `${feature} cannot be used here: ${reason}`);
  }
}

export function requireServed(client: Client, request: Message, feature: string): void {
  if (client.versionOf(request) < 0) throw new Unsupported(feature);
}

/** A `catch` handler that names what the program has asked for. */
export function naming(feature: string): (error: unknown) => never {
  return (error) => {
    throw error instanceof Unsupported ? new Unsupported(feature) : error;
  };
}
