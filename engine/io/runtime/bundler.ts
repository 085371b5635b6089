/** Bundles the web UI. Only the CLI serves it, so only Bun needs an implementation. */
export { bundleScript } from "../bun/bundler.ts";
