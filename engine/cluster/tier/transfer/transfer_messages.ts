/** What the event loop and the transfer thread send each other. */
import type { ErrorCode } from "../../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../../core/model/errors.ts";
import { onlyKafkaErrors } from "../tier_context.ts";
import type { Transfers } from "./transfers.ts";
import { ObjectStoreError } from "../../../io/object_store.ts";
import type { ByteRange } from "../../../io/object_store.ts";

export type ToThread =
  | { readonly kind: "call"; readonly id: number; readonly name: keyof Transfers; readonly args: unknown[] }
  | { readonly kind: "permit"; readonly id: number; readonly refusal: SentError | null };

export type FromThread =
  | { readonly kind: "ask"; readonly id: number; readonly range: ByteRange }
  | { readonly kind: "done"; readonly id: number; readonly result: unknown }
  | { readonly kind: "failed"; readonly id: number; readonly error: SentError };

/** A structured clone keeps neither an error's class nor its fields. */
export type SentError =
  | Pick<DiskFault, "path" | "stage" | "systemCode">
  | Pick<ObjectStoreError, "isMissing" | "message">
  | { readonly errorCode: ErrorCode; readonly message: string };

/** Rethrows any error other than a KafkaError. */
export function sentError(error: unknown): SentError {
  if (error instanceof DiskFault) {
    return { path: error.path, stage: error.stage, systemCode: error.systemCode };
  }
  if (error instanceof ObjectStoreError) return { message: error.message, isMissing: error.isMissing };
  const { errorCode, message } = onlyKafkaErrors(error);
  return { errorCode, message };
}

export function receivedError(sent: SentError): KafkaError {
  if ("systemCode" in sent) return new DiskFault(sent.stage, sent.path, sent.systemCode);
  if ("isMissing" in sent) return new ObjectStoreError(sent.message, sent.isMissing);
  return new KafkaError(sent.errorCode, sent.message);
}
