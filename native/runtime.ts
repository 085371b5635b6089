/** What this folder needs of the runtime. The bundle for Node.js and Deno has nodejs/ for bun/. */
export { Doorbell } from "./bun/doorbell.ts";
export { setFileLock } from "./bun/file_lock.ts";
export {
  SHARES_DESCRIPTORS, compileInMemory, findProgram, isSingleExecutable, openLibrary, runProgram,
} from "./bun/library.ts";
export { ThreadChannel } from "./bun/thread_channel.ts";
