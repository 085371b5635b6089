/** Debian's Linux 6.12 and a static BusyBox, unpacked into the cache. Nothing is installed. */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { keepInCache } from "../programs/obtained.ts";
import { mustFetch, mustRun } from "../programs/process.ts";

const PACKAGE_PREFIX = "linux-image-";
const PACKAGE_PATTERN = String.raw`^${PACKAGE_PREFIX}6\.12\.[0-9]+\+deb[0-9]+-amd64$`;

export interface DebianKernel {
  /** As `uname -r` prints it. */
  readonly release: string;
  readonly image: string;
  readonly busybox: string;
  /** The paths of the compressed modules, by the names that modules use for each other. */
  readonly modules: ReadonlyMap<string, string>;
}

export async function obtainDebianKernel(): Promise<DebianKernel> {
  const name = await newestPackage();
  const folder = await keepInCache(name, async (into) => {
    await mustFetch(["apt-get", "download", "-qq", name, "busybox-static"], { cwd: into });
    for (const file of readdirSync(into)) {
      await mustRun(["dpkg-deb", "--extract", file, "."], { cwd: into });
      rmSync(join(into, file));
    }
  });
  // Debian 13 has moved `bin` and `lib` into `usr`.
  const find = (pattern: string): string[] => [...new Bun.Glob(pattern).scanSync({ cwd: folder, absolute: true })];
  const release = name.slice(PACKAGE_PREFIX.length);
  return {
    release,
    image: join(folder, `boot/vmlinuz-${release}`),
    busybox: find("**/bin/busybox")[0]!,
    modules: new Map(find("**/*.ko.xz").map((path) => [/([^/]+)\.ko\.xz$/.exec(path)![1]!, path])),
  };
}

async function newestPackage(): Promise<string> {
  const { stdout } = await mustRun(["apt-cache", "search", "--names-only", PACKAGE_PATTERN]);
  const newest = stdout
    .match(/^\S+/gm)
    ?.toSorted((left, right) => left.localeCompare(right, "en", { numeric: true }))
    .at(-1);
  if (newest !== undefined) return newest;
  throw new Error(`apt offers no ${PACKAGE_PREFIX}6.12 for amd64: run \`apt-get update\` on Debian 12 or 13`);
}
