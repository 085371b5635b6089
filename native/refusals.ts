/**
 * System calls that the machine refuses and that have a fallback: a seccomp filter, an old kernel, an unusual
 * file system. They concern the whole process and would repeat with every request, so each is reported once.
 */
import { EINVAL, ENOSYS, EOPNOTSUPP, EPERM } from "./errno.ts";

export const FEWER_THREADS = "other threads do its work; raise the limits of processes and open files";

const noted = new Set<string>();
const unreported: string[] = [];
const listeners = new Set<(message: string) => void>();

/** Whether `result` says that the call is not available, rather than that it failed. */
export function isUnavailable(result: number): boolean {
  return result === -EOPNOTSUPP || result === -ENOSYS || result === -EINVAL || result === -EPERM;
}

export function noteRefusal(call: string, code: string, consequence: string): void {
  if (noted.has(call)) return;
  noted.add(call);
  unreported.push(`the system refuses ${call} (${code}): ${consequence}`);
  report();
}

/** Each refusal, also an earlier one, goes to the oldest listener only. The result unsubscribes. */
export function onRefusal(listener: (message: string) => void): () => void {
  listeners.add(listener);
  report();
  return () => void listeners.delete(listener);
}

function report(): void {
  const [oldest] = listeners;
  if (oldest !== undefined) for (const message of unreported.splice(0)) oldest(message);
}
