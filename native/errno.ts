import { constants } from "node:os";

/** Error numbers as Linux has them; the native surface speaks these on every platform. */
const NUMBERS: Readonly<Record<string, number>> = {
  EPERM: 1,
  ENOENT: 2,
  EINTR: 4,
  EIO: 5,
  ENXIO: 6,
  EBADF: 9,
  EAGAIN: 11,
  ENOMEM: 12,
  EACCES: 13,
  EFAULT: 14,
  EBUSY: 16,
  EEXIST: 17,
  EXDEV: 18,
  ENODEV: 19,
  ENOTDIR: 20,
  EISDIR: 21,
  EINVAL: 22,
  ENFILE: 23,
  EMFILE: 24,
  ENOTTY: 25,
  EFBIG: 27,
  ENOSPC: 28,
  ESPIPE: 29,
  EROFS: 30,
  EMLINK: 31,
  EPIPE: 32,
  ENAMETOOLONG: 36,
  ENOLCK: 37,
  ENOSYS: 38,
  ENOTEMPTY: 39,
  ELOOP: 40,
  ENODATA: 61,
  EOVERFLOW: 75,
  EBADFD: 77,
  ENOTSOCK: 88,
  ENOTSUP: 95,
  EOPNOTSUPP: 95,
  EAFNOSUPPORT: 97,
  EADDRINUSE: 98,
  EADDRNOTAVAIL: 99,
  ENETDOWN: 100,
  ENETUNREACH: 101,
  ECONNABORTED: 103,
  ECONNRESET: 104,
  ENOBUFS: 105,
  ENOTCONN: 107,
  ESHUTDOWN: 108,
  ETIMEDOUT: 110,
  ECONNREFUSED: 111,
  EHOSTDOWN: 112,
  EHOSTUNREACH: 113,
  EALREADY: 114,
  EINPROGRESS: 115,
  ESTALE: 116,
  EUCLEAN: 117,
  EREMOTEIO: 121,
  EDQUOT: 122,
};

const NAMES = new Map(Object.entries(NUMBERS).map(([name, number]) => [number, name]));

export const EPERM = 1;
export const EINTR = 4;
export const EAGAIN = 11;
export const EACCES = 13;
export const EINVAL = 22;
export const ENOTTY = 25;
export const ENOSPC = 28;
export const EPIPE = 32;
export const ENOSYS = 38;
export const ENODATA = 61;
export const EOPNOTSUPP = 95;
export const EALREADY = 114;
export const EINPROGRESS = 115;
export const EDQUOT = 122;

/** "ENOSPC" for a result of -28 (or for 28); "errno 999" for a number without a name. */
export function errnoName(result: number): string {
  const number = Math.abs(result);
  return NAMES.get(number) ?? `errno ${number}`;
}

/** The negative error number for a system error of node:fs; -EIO when it has no known name. */
export function errnoOf(error: unknown): number {
  const code = (error as { code?: unknown } | null)?.code;
  return -((typeof code === "string" ? NUMBERS[code] : undefined) ?? NUMBERS["EIO"]!);
}

/** The same for a value of this system's own errno, whose numbers differ from Linux's on macOS. */
export function errnoOfSystem(errno: number): number {
  return errnoOf({ code: Object.entries(constants.errno).find(([, number]) => number === errno)?.[0] });
}

/** A refused system call, for the few calls whose result is not a number. */
export class NativeError extends Error {
  override readonly name = "NativeError";
  /** "ENOMEM" and the like. */
  readonly code: string;

  constructor(call: string, result: number) {
    super(`${call}: ${errnoName(result)}`);
    this.code = errnoName(result);
  }
}
