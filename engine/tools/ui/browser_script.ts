import { bundleScript } from "../../io/runtime/bundler.ts";
import { SCRIPTS } from "./browser_sources.mjs";

/** The virtual directory of the sources during bundling. */
const FOLDER = "/millrace-page";

/** The browser's script. The bundle for Node.js and Deno replaces this module with its result. */
export function buildScript(): Promise<string> {
  const sources = Object.entries(SCRIPTS).map(([name, text]) => [`${FOLDER}/${name}.ts`, text] as const);
  return bundleScript(`${FOLDER}/main.ts`, Object.fromEntries(sources));
}
