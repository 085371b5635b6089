/** For the page, which only the command line serves: so only Bun has it. */
export { bundleScript } from "../bun/bundler.ts";
