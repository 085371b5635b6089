/** What the embedding API calls before it touches this machine. Throws UsageError. */
export { prepareRuntime } from "../bun/prepare.ts";
