/**
 * System calls that the machine refuses and that have a fallback: a seccomp filter, an old kernel, an unusual
 * file system. They concern the whole process and would repeat with every request, so each is reported once.
 */
import { EINVAL, ENOSYS, EOPNOTSUPP, EPERM } from "./errno.ts";

const messages = new Map<string, string>();
const listeners = new Set<(message: string) => void>();

/** Whether `result` says that the call is not available, rather than that it failed. */
export function isUnavailable(result: number): boolean {
  return result === -EOPNOTSUPP || result === -ENOSYS || result === -EINVAL || result === -EPERM;
}

export function noteRefusal(call: string, code: string, consequence: string): void {
  if (messages.has(call)) return;
  const message = `the system refuses ${call} (${code}): ${consequence}`;
  messages.set(call, message);
  for (const listener of listeners) listener(message);
}

/** `listener` also gets the earlier refusals. The result unsubscribes it. */
export function onRefusal(listener: (message: string) => void): () => void {
  for (const message of messages.values()) listener(message);
  listeners.add(listener);
  return () => void listeners.delete(listener);
}
