import { join, resolve } from "node:path";

const ROOT = join(import.meta.dir, "../../..");
const SOURCE_ENTRY = "engine/cli/main.ts";

/** MILLRACE_ENTRY can name a bundle, which is what users run, and starts with a third of the CPU time. */
export const SERVER_ENTRY = process.env["MILLRACE_ENTRY"] ?? join(ROOT, SOURCE_ENTRY);

/** The entry point for a server of this checkout or of another release. */
export function serverEntryOf(checkout: string): string {
  return resolve(checkout) === ROOT ? SERVER_ENTRY : join(checkout, SOURCE_ENTRY);
}
