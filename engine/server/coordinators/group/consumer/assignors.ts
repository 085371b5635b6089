import { assignRanges } from "./assign_range.ts";
import { assignUniformly } from "./assign_uniform.ts";
import type { Assignor } from "./assignor.ts";

/** The server-side assignors by the names that clients and configs use. */
export const ASSIGNORS: ReadonlyMap<string, Assignor> = new Map<string, Assignor>([
  ["uniform", assignUniformly],
  ["range", assignRanges],
]);
