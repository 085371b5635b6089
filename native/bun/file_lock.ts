import { dlopen, read } from "bun:ffi";
import type { Pointer } from "bun:ffi";
import { constants } from "node:os";
import { ENOSYS, NativeError, errnoOf } from "../errno.ts";

/**
 * File locks through the system's C library, for the portable build: node:fs has none. They conflict with the
 * shim's lock and with Apache Kafka's, belong to the open file, and end with the process.
 */
interface LibcLock {
  /** 0, or -1 with errno set. */
  set(fd: number): number;
  errnoAddress(): Pointer | bigint | null;
}

/** glibc's name, then musl's. */
const LINUX_LIBRARIES = ["libc.so.6", "libc.so"];
const F_OFD_SETLK = 37;
const F_WRLCK = 1;
/** A `struct flock` is 32 bytes and begins with its type. Zeros in the rest mean the whole file. */
const FLOCK_WORDS = 16;

const LOCK_EX = 2;
const LOCK_NB = 4;

let libc: LibcLock | null = null;

/** Returns false if the lock is already held. Throws NativeError, also if locking is unsupported. */
export function setFileLock(fd: number): boolean {
  libc ??= process.platform === "linux" ? openLinux() : openDarwin();
  // Before the call: nothing may run between a failed call and the read of errno.
  const address = libc.errnoAddress() as Pointer;
  if (libc.set(fd) === 0) return true;
  const errno = read.i32(address);
  if (errno === constants.errno.EAGAIN || errno === constants.errno.EACCES) return false;
  const code = Object.entries(constants.errno).find(([, number]) => number === errno)?.[0];
  throw new NativeError("lock", errnoOf({ code }));
}

function openLinux(): LibcLock {
  const { symbols } = openFirst(LINUX_LIBRARIES, (name) =>
    dlopen(name, {
      fcntl: { args: ["i32", "i32", "ptr"], returns: "i32" },
      __errno_location: { args: [], returns: "ptr" },
    }),
  );
  const range = new Int16Array(FLOCK_WORDS);
  range[0] = F_WRLCK;
  return { set: (fd: number): number => symbols.fcntl(fd, F_OFD_SETLK, range), errnoAddress: symbols.__errno_location };
}

/** On macOS flock and fcntl locks conflict with each other, and bun:ffi cannot call the variadic fcntl. */
function openDarwin(): LibcLock {
  const { symbols } = openFirst(["/usr/lib/libSystem.B.dylib"], (name) =>
    dlopen(name, { flock: { args: ["i32", "i32"], returns: "i32" }, __error: { args: [], returns: "ptr" } }),
  );
  return { set: (fd: number): number => symbols.flock(fd, LOCK_EX | LOCK_NB), errnoAddress: symbols.__error };
}

function openFirst<Library>(names: readonly string[], open: (name: string) => Library): Library {
  for (const name of names) {
    try {
      return open(name);
    } catch {
      // The loop tries the next library name.
    }
  }
  throw new NativeError(`lock through ${names.join(" or ")}`, -ENOSYS);
}
