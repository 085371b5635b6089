/**
 * On macOS an fsync leaves the data in the drive's cache, and only F_FULLFSYNC flushes that. Node.js issues it for each
 * fsync. On Bun and Deno it follows each fsync, through the FFI and so on the event loop.
 */
import { EINTR, EINVAL, ENOTTY, EOPNOTSUPP, NativeError, errnoOfSystem } from "./errno.ts";
import { DARWIN_LIBRARY } from "./foreign_calls.ts";
import type { ForeignCalls, ForeignFunctions } from "./foreign_calls.ts";
import { foreignCalls } from "./runtime.ts";

const F_FULLFSYNC = 51;
/** Network file systems, among others, do not have the call. */
const UNSUPPORTED = [-EINVAL, -ENOTTY, -EOPNOTSUPP];

const ffi = process.platform === "darwin" ? foreignCalls : null;
let libc: ForeignFunctions<"fcntl" | "__error"> | null = null;

type Done = (error: unknown) => void;

function fullSync(calls: ForeignCalls, fd: number): number {
  // This command takes none of fcntl's variadic arguments, which an FFI cannot pass on arm64.
  libc ??= calls.open(DARWIN_LIBRARY, {
    fcntl: { args: ["i32", "i32"], returns: "i32" },
    __error: { args: [], returns: "address" },
  });
  const address = libc.__error();
  while (libc.fcntl(fd, F_FULLFSYNC) === -1) {
    const errno = calls.readInt32(address);
    if (errno !== EINTR) return errnoOfSystem(errno);
  }
  return 0;
}

/** False if the descriptor's file system refuses the flush that it needs. */
export function canFlushDrive(fd: number): boolean {
  return ffi === null || fullSync(ffi, fd) === 0;
}

/** Follows a successful fsync. Throws NativeError. */
export function flushDrive(fd: number): void {
  const result = ffi === null ? 0 : fullSync(ffi, fd);
  if (result < 0 && !UNSUPPORTED.includes(result)) throw new NativeError("F_FULLFSYNC", result);
}

/** Wraps the callback of an fsync. */
export function afterDriveFlush(fd: number, done: Done): Done {
  if (ffi === null) return done;
  return (error) => {
    try {
      if (error == null) flushDrive(fd);
    } catch (failure) {
      return done(failure);
    }
    done(error);
  };
}
