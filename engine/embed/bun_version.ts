import { UsageError } from "../core/model/errors.ts";

/** Older versions can move memory that native functions are using, so reads fail with EFAULT. */
const BUN_MIN = "1.4.0";

/** Throws UsageError so that an old Bun fails early. `version` is undefined on other runtimes. */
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
