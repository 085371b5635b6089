/** The runtime-specific parts of this directory. The Node.js and Deno bundle replaces bun/ with nodejs/. */
export { Doorbell } from "./bun/doorbell.ts";
export { foreignCalls, portableLocks } from "./bun/file_lock.ts";
export {
  SHARES_DESCRIPTORS,
  compileInMemory,
  findProgram,
  isSingleExecutable,
  openLibrary,
  runProgram,
} from "./bun/library.ts";
export { ThreadChannel } from "./bun/thread_channel.ts";
