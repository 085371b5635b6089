/** Checks that the container's user can write to its volumes, which another image's user may have filled. */
import { accessSync, constants, existsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { UsageError } from "../../core/model/errors.ts";
import { METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";

/** Throws UsageError with the edit that a compose file needs. */
export function checkVolumeAccess(dir: string, warn: (text: string) => void): void {
  let nearest = dir;
  while (!existsSync(nearest)) nearest = dirname(nearest);
  if (statSync(nearest).dev === statSync("/").dev) {
    warn(`${dir} is not on a volume, so the data is lost when the container is replaced: mount a volume there`);
  }
  // Bitnami's volumes may be open to a group while their contents are not.
  for (const path of [nearest, join(dir, ".lock"), join(dir, METADATA_LOG_DIRECTORY)]) {
    try {
      accessSync(path, constants.W_OK);
    } catch (error) {
      const { code } = error as { code?: string };
      if (code === "EROFS") throw new UsageError(`${dir} is read-only: mount a writable volume there`);
      if (code === "EACCES") throw new UsageError(ownerAdvice(dir, path));
    }
  }
}

function ownerAdvice(dir: string, path: string): string {
  const { gid, uid } = statSync(path);
  const own = process.getuid!();
  const problem = `user ${own} cannot write to ${dir}, because ${path} belongs to user ${uid}`;
  if (uid === own) return `user ${own} cannot write to ${path}: run chmod -R u+w on the volume`;
  const chown = `run chown -R ${own} on the volume`;
  if (uid === 0) return `${problem}: ${chown}, or mount a named volume at /var/lib/millrace and use that`;
  return `${problem}: add user: "${uid}:${gid}" to the service (docker run --user ${uid}:${gid}), or ${chown}`;
}
