import type { Needs } from "../platform.ts";

/** Bun has no permissions, and builds the native library by itself. */
export function prepareRuntime(_needs: Needs): void {}
