/** File locks for the portable build. Deno has an FFI. Node.js has none, and needs another way on each system. */
import { closeSync, constants, openSync } from "node:fs";
import { ENOSYS, NativeError } from "../errno.ts";
import { FILE_MODE } from "../file_modes.ts";
import type { ForeignCalls, ForeignFunctions, Signatures } from "../foreign_calls.ts";
import { systemLocks } from "../system_locks.ts";
import type { LockedFile, PortableLocks } from "../system_locks.ts";
import { IS_DENO } from "./addon.ts";
import { lockThroughSqlite } from "./sqlite_lock.ts";

interface DenoFfi {
  dlopen(library: string, functions: object): { readonly symbols: unknown };
  readonly UnsafePointerView: new (address: unknown) => { getInt32(): number };
}

const DENO_TYPES = { i32: "i32", u32: "u32", i64: "i64", buffer: "buffer", address: "pointer" } as const;

/** node:fs does not name these flags, but passes them on. libuv's opens a file on Windows without sharing it. */
const UV_FS_O_EXLOCK = 0x1000_0000;
const DARWIN_O_EXLOCK = 0x20;

export const foreignCalls: ForeignCalls | null = IS_DENO
  ? denoCalls((globalThis as unknown as { Deno: DenoFfi }).Deno)
  : null;
export const portableLocks: PortableLocks =
  foreignCalls === null ? { lockDescriptor: null, openLocked } : systemLocks(foreignCalls);

function denoCalls(deno: DenoFfi): ForeignCalls {
  return {
    open<Name extends string>(library: string, signatures: Signatures<Name>): ForeignFunctions<Name> {
      const functions: Record<string, object> = {};
      for (const [name, { args, returns }] of Object.entries<Signatures<Name>[Name]>(signatures)) {
        functions[name] = { parameters: args.map((type) => DENO_TYPES[type]), result: DENO_TYPES[returns] };
      }
      return deno.dlopen(library, functions).symbols as ForeignFunctions<Name>;
    },
    readInt32: (address) => new deno.UnsafePointerView(address).getInt32(),
  };
}

function openLocked(path: string): LockedFile | null {
  const { platform } = process;
  if (platform === "linux") return lockThroughSqlite(path);
  if (platform !== "win32" && platform !== "darwin") throw new NativeError(`lock on ${platform}`, -ENOSYS);
  const isWindows = platform === "win32";
  const locking = isWindows ? UV_FS_O_EXLOCK : DARWIN_O_EXLOCK | constants.O_NONBLOCK;
  try {
    const fd = openSync(path, constants.O_RDWR | constants.O_CREAT | locking, FILE_MODE);
    return { fd: isWindows ? null : fd, close: () => closeSync(fd) };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === (isWindows ? "EBUSY" : "EAGAIN")) return null;
    throw error;
  }
}
