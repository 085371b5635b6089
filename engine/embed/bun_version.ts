import { UsageError } from "../core/model/errors.ts";

/** Before it, memory that was lent to native functions could move: reads failed with EFAULT. */
const BUN_MIN = "1.4.0";

/** Throws UsageError, rather than have an older Bun fail somewhere on the way. Undefined: another runtime. */
export function requireBun(version: string | undefined): void {
  if (version === undefined || rankOf(version) >= rankOf(BUN_MIN)) return;
  const advice = "run `bun upgrade`, or start this program with `npx bun FILE`";
  throw new UsageError(`millrace needs Bun ${BUN_MIN} or newer, this is ${version}: ${advice}`);
}

/** A prerelease ranks below its release. */
function rankOf(version: string): number {
  const [major = 0, minor = 0, patch = 0] = version.split(".").map((part) => parseInt(part, 10));
  return ((major * 1_000 + minor) * 1_000 + patch) * 2 - (version.includes("-") ? 1 : 0);
}
