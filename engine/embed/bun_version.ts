import { UsageError } from "../core/model/errors.ts";

/** Before it, memory that was lent to native functions could move: reads failed with EFAULT. */
const BUN_MIN = "1.4.0";

/** Throws UsageError, rather than have an older Bun fail somewhere on the way. */
export function requireBun(version: string): void {
  if (Bun.semver.order(version, BUN_MIN) >= 0) return;
  const advice = "run `bun upgrade`, or start this program with `npx bun FILE`";
  throw new UsageError(`millrace needs Bun ${BUN_MIN} or newer, this is ${version}: ${advice}`);
}
