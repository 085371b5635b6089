/** File locks through the system's libraries, for the portable build on a runtime with an FFI: node:fs has none. */
import { closeSync, constants as fileConstants, openSync } from "node:fs";
import { constants } from "node:os";
import { toNamespacedPath } from "node:path";
import { ENOSYS, NativeError, errnoOfSystem } from "./errno.ts";
import { DARWIN_LIBRARY } from "./foreign_calls.ts";
import type { ForeignCalls, ForeignFunctions, Signatures } from "./foreign_calls.ts";

/** A lock that conflicts with the shim's and with Apache Kafka's, and ends with the process. */
export interface LockedFile {
  /** Identifies the file. Null on Windows, where nobody can delete or replace a locked file, not even its owner. */
  readonly fd: number | null;
  close(): void;
}

/** Both calls return false or null if the lock is already held, and throw if locking is unsupported. */
export interface PortableLocks {
  /** Locks an open file. Null where only `openLocked` is possible. */
  readonly lockDescriptor: ((fd: number) => boolean) | null;
  /** Creates the file if necessary, and locks it. Null where `lockDescriptor` is possible. */
  readonly openLocked: ((path: string) => LockedFile | null) | null;
}

interface LibcLock {
  /** 0, or -1 with errno set. */
  set(fd: number): unknown;
  errnoAddress(): unknown;
}

/** glibc's name, then musl's. */
const LINUX_LIBRARIES = ["libc.so.6", "libc.so"];
const F_OFD_SETLK = 37;
const F_WRLCK = 1;
/** A `struct flock` is 32 bytes and begins with its type. Zeros in the rest mean the whole file. */
const FLOCK_WORDS = 16;

const LOCK_EX = 2;
const LOCK_NB = 4;

const GENERIC_READ_WRITE = 0xc000_0000;
const SHARE_NOTHING = 0;
const OPEN_ALWAYS = 4;
const FILE_ATTRIBUTE_NORMAL = 0x80;
const INVALID_HANDLE = -1;

export function systemLocks(ffi: ForeignCalls): PortableLocks {
  if (process.platform === "win32") return { lockDescriptor: null, openLocked: windowsLock(ffi) };
  return { lockDescriptor: descriptorLock(ffi), openLocked: null };
}

function descriptorLock(ffi: ForeignCalls): (fd: number) => boolean {
  let libc: LibcLock | null = null;
  return (fd) => {
    libc ??= process.platform === "linux" ? openLinux(ffi) : openDarwin(ffi);
    // Before the call: nothing may run between a failed call and the read of errno.
    const address = libc.errnoAddress();
    if (libc.set(fd) === 0) return true;
    const errno = ffi.readInt32(address);
    if (errno === constants.errno.EAGAIN || errno === constants.errno.EACCES) return false;
    throw new NativeError("lock", errnoOfSystem(errno));
  };
}

function openLinux(ffi: ForeignCalls): LibcLock {
  const libc = openFirst(ffi, LINUX_LIBRARIES, {
    fcntl: { args: ["i32", "i32", "buffer"], returns: "i32" },
    __errno_location: { args: [], returns: "address" },
  });
  const range = new Int16Array(FLOCK_WORDS);
  range[0] = F_WRLCK;
  return { set: (fd) => libc.fcntl(fd, F_OFD_SETLK, range), errnoAddress: libc.__errno_location };
}

/** On macOS flock and fcntl locks conflict with each other, and an FFI cannot pass fcntl a variadic argument. */
function openDarwin(ffi: ForeignCalls): LibcLock {
  const libc = openFirst(ffi, [DARWIN_LIBRARY], {
    flock: { args: ["i32", "i32"], returns: "i32" },
    __error: { args: [], returns: "address" },
  });
  return { set: (fd) => libc.flock(fd, LOCK_EX | LOCK_NB), errnoAddress: libc.__error };
}

/** Windows refuses every other open of a file that is not shared, and such an open of a file that is in use. */
function windowsLock(ffi: ForeignCalls): (path: string) => LockedFile | null {
  let loaded: ForeignFunctions<"CreateFileW" | "CloseHandle"> | null = null;
  return (path) => {
    const kernel = (loaded ??= openFirst(ffi, ["kernel32.dll"], {
      CreateFileW: { args: ["buffer", "u32", "u32", "address", "u32", "u32", "address"], returns: "i64" },
      CloseHandle: { args: ["i64"], returns: "i32" },
    }));
    const name = Buffer.from(`${toNamespacedPath(path)}\0`, "utf16le");
    const mode = [GENERIC_READ_WRITE, SHARE_NOTHING, null, OPEN_ALWAYS, FILE_ATTRIBUTE_NORMAL, null];
    const handle = kernel.CreateFileW(name, ...mode);
    if (Number(handle) !== INVALID_HANDLE) return { fd: null, close: () => void kernel.CloseHandle(handle) };
    throwUnlessInUse(path);
    return null;
  };
}

/** The runtime may overwrite GetLastError between two foreign calls, so node:fs finds the reason. */
function throwUnlessInUse(path: string): void {
  try {
    closeSync(openSync(path, fileConstants.O_RDWR | fileConstants.O_CREAT));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EBUSY") throw error;
  }
}

function openFirst<Name extends string>(
  ffi: ForeignCalls,
  libraries: readonly string[],
  signatures: Signatures<Name>,
): ForeignFunctions<Name> {
  for (const library of libraries) {
    try {
      return ffi.open(library, signatures);
    } catch {
      // The loop tries the next library name.
    }
  }
  throw new NativeError(`lock through ${libraries.join(" or ")}`, -ENOSYS);
}
