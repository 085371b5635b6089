import { cpSync } from "node:fs";
import { sourceOf } from "../../../../engine/embed/database/local/local_topic.ts";
import { TopicHandle } from "../../../../engine/embed/database/topic.ts";
import { openDatabase } from "../../../../engine/embed/index.ts";
import type { Database, DatabaseOptions } from "../../../../engine/embed/index.ts";
import { newFolder } from "../folders.ts";

export { codeOf, newFolder, removeFolders } from "../folders.ts";

export const COMPACTED = { "cleanup.policy": "compact" };

export function open(dir = newFolder(), options: DatabaseOptions = {}): Promise<Database> {
  return openDatabase(dir, { flush: "os", ...options });
}

export async function valuesOf<Value>(records: AsyncIterable<{ value: Value }>): Promise<Value[]> {
  return Array.fromAsync(records, ({ value }) => value);
}

/** The files as a kill would leave them. */
export function copyOf(dir: string): string {
  const copy = newFolder();
  cpSync(dir, copy, { recursive: true });
  return copy;
}

export function partitionOf(topic: unknown) {
  return sourceOf(TopicHandle.partitionsOf(topic as never).at(0)).partition;
}

export function range(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, at) => from + at);
}
