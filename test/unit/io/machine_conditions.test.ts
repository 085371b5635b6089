import { expect, test } from "bun:test";
import { machineConditions } from "../../../engine/tools/bench/machine_conditions.ts";

const SYSTEM: Readonly<Record<string, string>> = {
  "/proc/cpuinfo":
    "processor\t: 0\ncpu family\t: 25\nmodel\t\t: 1\nmodel name\t: AMD EPYC\ncpu MHz\t\t: 2445.404\n" +
    "flags\t\t: fpu hypervisor lahf_lm\n\nprocessor\t: 1\nmodel\t\t: 7\n",
  "/proc/meminfo": "MemTotal:  1000 kB\nMemFree:  300 kB\nCached:  200 kB\nSwapCached:  7 kB\n",
  "/proc/sys/net/ipv4/tcp_congestion_control": "bbr\n",
  "/proc/loadavg": "0.62 1.22 2.62 1/200 99\n",
  "/sys/fs/cgroup/cpu.max": "150000 100000\n",
};

test("tells what changes figures", () => {
  expect(machineConditions((path) => SYSTEM[path] ?? "")).toEqual({
    processorModel: "family 25, model 1, 2.4 GHz",
    processorLimit: 1.5,
    isVirtual: true,
    congestionControl: "bbr",
    pageCacheBytes: 200 * 1024,
    memoryFreeBytes: 300 * 1024,
    load: 0.62,
  });
});

test("a machine without a host or a limit has neither", () => {
  const bare: Record<string, string> = { ...SYSTEM, "/sys/fs/cgroup/cpu.max": "max 100000\n" };
  bare["/proc/cpuinfo"] = SYSTEM["/proc/cpuinfo"]!.replace("hypervisor ", "");
  expect(machineConditions((path) => bare[path] ?? "")).toMatchObject({ isVirtual: false, processorLimit: null });
});

test("a system that tells nothing is no error", () => {
  expect(new Set(Object.values(machineConditions(() => "")))).toEqual(new Set([null]));
});
