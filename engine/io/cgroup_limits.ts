/** The lowest limits on the way from this process's cgroup to the root, in v1 and v2. A parent's limit binds too. */

/** Returns the contents of a system file, or "" if it is missing. */
export type ReadText = (path: string) => string;

const ROOT = "/sys/fs/cgroup";
const HIERARCHICAL = /^hierarchical_memory_limit (\d+)$/m;

/** In bytes, or Infinity. The soft limit of v1 is none: it only decides who is reclaimed first. */
export function cgroupMemoryLimit(read: ReadText): number {
  const { folders, isV1 } = foldersOf("memory", read);
  const limitsIn = (folder: string): (string | undefined)[] =>
    isV1
      ? // A container cannot see its parents, but the kernel reports their limit.
        [read(`${folder}/memory.limit_in_bytes`), HIERARCHICAL.exec(read(`${folder}/memory.stat`))?.[1]]
      : [read(`${folder}/memory.max`), read(`${folder}/memory.high`)];
  return lowest(folders.flatMap(limitsIn).map(Number));
}

/** In CPUs, or Infinity. */
export function cgroupProcessorLimit(read: ReadText): number {
  const { folders, isV1 } = foldersOf("cpu", read);
  return lowest(
    folders.map((folder) => {
      const [quota, period] = isV1
        ? [read(`${folder}/cpu.cfs_quota_us`), read(`${folder}/cpu.cfs_period_us`)]
        : read(`${folder}/cpu.max`).split(" ");
      return Number(quota) / Number(period);
    }),
  );
}

/** No limit is written as "max", -1, or a number near 2^63. */
function lowest(values: readonly number[]): number {
  return Math.min(...values.filter((value) => value > 0 && value <= Number.MAX_SAFE_INTEGER));
}

function foldersOf(controller: string, read: ReadText): { readonly folders: string[]; readonly isV1: boolean } {
  const lines = Array.from(read("/proc/self/cgroup").matchAll(/^\d+:(.*?):(.*)$/gm));
  const v1 = lines.find(([, controllers]) => controllers!.split(",").includes(controller));
  const own = (v1 ?? lines.find(([, controllers]) => controllers === ""))?.[2] ?? "";
  const mount = v1 === undefined ? ROOT : `${ROOT}/${controller}`;
  const path = belowMount(own, mount, read);
  const names = path.split("/").filter((name) => name !== "");
  // A process outside of its cgroup namespace sees none of its own groups.
  if (names.includes("..")) return { folders: [], isV1: false };
  const below = names.map((_, at) => [mount, ...names.slice(0, at + 1)].join("/"));
  return { folders: [mount, ...below], isV1: v1 !== undefined };
}

/** Without a cgroup namespace, a container knows its group by the host's path, and has only that group mounted. */
function belowMount(own: string, mount: string, read: ReadText): string {
  if (own === "/" || own === "") return own;
  const controller = mount.slice(ROOT.length + 1);
  const roots = read("/proc/self/mountinfo")
    .split("\n")
    .map((line) => line.split(" ").slice(3, 5))
    .filter(
      ([, point]) =>
        point?.startsWith(ROOT) &&
        point
          .slice(ROOT.length + 1)
          .split(",")
          .includes(controller),
    )
    .map(([root]) => root!);
  const root = roots.findLast((each) => each !== "/" && `${own}/`.startsWith(`${each}/`));
  return own.slice(root?.length ?? 0);
}
