/** Set by the bundle for Node.js and Deno (packaging/nodejs_bundle.ts). */
declare const hostGlobal: typeof globalThis | undefined;

/** The runtime's own global object. Under jest, `globalThis` and `process` are copies that end with the test file. */
export const HOST_GLOBAL: typeof globalThis = typeof hostGlobal === "undefined" ? globalThis : hostGlobal;
