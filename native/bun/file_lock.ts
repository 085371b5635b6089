/** File locks for the portable build, through bun:ffi. */
import { dlopen, read } from "bun:ffi";
import type { FFIFunction, Pointer } from "bun:ffi";
import type { ForeignCalls, ForeignFunctions, Signatures } from "../foreign_calls.ts";
import { systemLocks } from "../system_locks.ts";
import type { PortableLocks } from "../system_locks.ts";

const TYPES = { i32: "i32", u32: "u32", i64: "i64", buffer: "ptr", address: "ptr" } as const;

const bunCalls: ForeignCalls = {
  open<Name extends string>(library: string, signatures: Signatures<Name>): ForeignFunctions<Name> {
    const functions: Record<string, FFIFunction> = {};
    for (const [name, { args, returns }] of Object.entries<Signatures<Name>[Name]>(signatures)) {
      functions[name] = { args: args.map((type) => TYPES[type]), returns: TYPES[returns] };
    }
    return dlopen(library, functions).symbols as unknown as ForeignFunctions<Name>;
  },
  readInt32: (address) => read.i32(address as Pointer),
};

export const foreignCalls: ForeignCalls | null = bunCalls;
export const portableLocks: PortableLocks = systemLocks(bunCalls);
