import { expect, test } from "bun:test";
import { cgroupMemoryLimit, cgroupProcessorLimit } from "../../../engine/io/cgroup_limits.ts";

const NONE = "9223372036854771712";
const MOUNTS = "/proc/self/mountinfo";

type Layout = [name: string, groups: string, files: Record<string, string>, limit: number];

function reader(groups: string, files: Record<string, string>) {
  const all: Record<string, string> = { "/proc/self/cgroup": groups, ...files };
  return (path: string): string => all[path.replace("/sys/fs/cgroup/", "")]?.concat("\n") ?? "";
}

test.each<Layout>([
  ["no cgroups", "", {}, Infinity],
  ["v2 without a limit", "0::/", { "memory.max": "max", "memory.high": "max" }, Infinity],
  ["v2, lower on a parent", "0::/pod/node", { "pod/memory.max": "500", "pod/node/memory.max": "900" }, 500],
  ["v2, throttled", "1:name=systemd:/\n0::/a", { "a/memory.max": "900", "a/memory.high": "600" }, 600],
  ["v2, outside of its namespace", "0::/../other", { "memory.max": "500" }, Infinity],
  ["v1 in Docker", "4:memory:/docker/abc\n0::/", { "memory/memory.limit_in_bytes": "500" }, 500],
  [
    "v1, on a hidden parent",
    "4:memory:/ecs/task/abc",
    { "memory/memory.limit_in_bytes": NONE, "memory/memory.stat": "rss 7\nhierarchical_memory_limit 500" },
    500,
  ],
  [
    "v1, with only a soft limit",
    "4:memory:/",
    { "memory/memory.limit_in_bytes": NONE, "memory/memory.soft_limit_in_bytes": "500" },
    Infinity,
  ],
  [
    "v1, in a group inside a container",
    "4:memory:/docker/abc/inner",
    {
      [MOUNTS]: "30 20 0:25 /docker/abc /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory",
      "memory/memory.limit_in_bytes": "900",
      "memory/inner/memory.limit_in_bytes": "500",
    },
    500,
  ],
])("the memory limit: %s", (_, groups, files, limit) => {
  expect(cgroupMemoryLimit(reader(groups, files))).toBe(limit);
});

const quota = (folder: string, us: number) => ({
  [`${folder}/cpu.cfs_quota_us`]: String(us),
  [`${folder}/cpu.cfs_period_us`]: "100000",
});

test.each<Layout>([
  ["v2, on a parent", "0::/pod/node", { "pod/cpu.max": "150000 100000", "pod/node/cpu.max": "max 100000" }, 1.5],
  ["v1 in Docker", "5:cpuset:/\n3:cpu,cpuacct:/docker/abc", quota("cpu", 200_000), 2],
  ["v1, on a slice", "3:cpu:/a/b", { ...quota("cpu", -1), ...quota("cpu/a", 400_000), ...quota("cpu/a/b", -1) }, 4],
  ["v1 without a quota", "3:cpu:/", quota("cpu", -1), Infinity],
])("the CPU limit: %s", (_, groups, files, limit) => {
  expect(cgroupProcessorLimit(reader(groups, files))).toBe(limit);
});
