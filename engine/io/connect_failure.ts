import { EALREADY, EINPROGRESS, ENOSYS, errnoName } from "../../native/errno.ts";
import type { Native } from "../../native/native.ts";
import { addressBytes } from "../core/base/ip_address.ts";
import { isLoopback } from "../core/config/listener.ts";
import { pause } from "./clock.ts";

/** The connect failed, and the reason cannot be established. */
export const UNKNOWN_FAILURE = "ECONNFAILED";

/** A live host refuses within one round trip. The probe polls after 1, 2, 4 ... ms, 511 ms in all. */
const POLL_MS_MAX = 256;

/**
 * Why a connect to a numeric address failed. Bun reports every failure as ECONNREFUSED, including an
 * unreachable host and a lack of descriptors, and controllers take ECONNREFUSED as proof that a process is
 * dead. So this connects once more, by system calls, and returns the kernel's own error code.
 */
export async function connectFailure(native: Native, address: string, port: number): Promise<string> {
  const ip = addressBytes(address);
  const socket = native.tcpSocket(ip);
  if (socket === -ENOSYS) return isLoopback(address) ? "ECONNREFUSED" : UNKNOWN_FAILURE;
  if (socket < 0) return errnoName(socket);
  try {
    for (let waitMs = 1; ; waitMs *= 2) {
      const result = native.connectSocket(socket, ip, port);
      if (result === 0) return UNKNOWN_FAILURE;
      if (result !== -EINPROGRESS && result !== -EALREADY) return errnoName(result);
      if (waitMs > POLL_MS_MAX) return UNKNOWN_FAILURE;
      await pause(waitMs);
    }
  } finally {
    native.close(socket);
  }
}
