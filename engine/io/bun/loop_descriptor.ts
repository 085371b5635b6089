import { readFileSync, readlinkSync } from "node:fs";

/** An event loop is made before most files are opened. */
const SEARCHED_MAX = 256;

/**
 * The epoll set in which the event loop waits for this socket: it can be read whenever the loop has something
 * to do. Bun does not name it, Linux does. Null: not found.
 */
export function loopDescriptorOf(socketFd: number): number | null {
  const member = new RegExp(`^tfd: +${socketFd} `, "m");
  for (let fd = 0; fd < SEARCHED_MAX; fd++) {
    try {
      if (readlinkSync(`/proc/self/fd/${fd}`) !== "anon_inode:[eventpoll]") continue;
      if (member.test(readFileSync(`/proc/self/fdinfo/${fd}`, "latin1"))) return fd;
    } catch {
      // No such descriptor, or no /proc.
    }
  }
  return null;
}
