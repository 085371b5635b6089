/** The Durable Streams protocol's own suite and client, in a folder of the cache. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { keepInCache } from "../programs/obtained.ts";
import { mustFetch } from "../programs/process.ts";

export const SUITE_VERSION = "0.3.6";
const PACKAGES = [`@durable-streams/server-conformance-tests@${SUITE_VERSION}`, "@durable-streams/client@0.2.7"];

/** Resolves to a folder from which they can be imported. */
export function obtainStreamPackages(): Promise<string> {
  return keepInCache(`durable-streams-${SUITE_VERSION}`, async (folder) => {
    writeFileSync(join(folder, "package.json"), '{ "private": true, "type": "module" }\n');
    await mustFetch(["npm", "install", "--ignore-scripts", ...PACKAGES], { cwd: folder, timeoutMs: 600_000 });
  });
}
