/** The embedding API calls this before it performs any I/O. Throws UsageError. */
export { prepareRuntime } from "../bun/prepare.ts";
