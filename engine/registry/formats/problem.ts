import { excerpt } from "./limits.ts";

/** One incompatibility. `type` is Confluent's name for it, which scripts search for. */
export function problem(type: string, path: string, explanation: string): string {
  return `${type} at ${excerpt(path)}: ${excerpt(explanation)}`;
}
