import { join } from "node:path";

/** MILLRACE_ENTRY can name a bundle, which is what users run, and starts with a third of the CPU time. */
export const SERVER_ENTRY = process.env["MILLRACE_ENTRY"] ?? join(import.meta.dir, "../../../engine/cli/main.ts");
