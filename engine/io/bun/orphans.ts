/** The first process of a container inherits every orphan in it, such as those of probes, and has to reap them. */
import { dlopen } from "bun:ffi";
import { readFileSync, readlinkSync } from "node:fs";
import type { Clock } from "../clock.ts";

const LOOK_MS = 2_000;
const WNOHANG = 1;
/** glibc's name, then musl's. */
const LIBRARIES = ["libc.so.6", "libc.so"];

export function reapOrphans(clock: Clock): void {
  let reap: ((pid: number) => void) | undefined;
  let before: readonly number[] = [];
  clock.every(LOOK_MS, () => {
    const zombies = zombieChildren();
    // The runtime needs the exit status of a child that it has spawned, and takes it within a turn of the loop.
    for (const pid of zombies.filter((each) => before.includes(each))) (reap ??= openWaitpid())(pid);
    before = zombies;
  });
}

function zombieChildren(): number[] {
  try {
    // /proc may be that of another PID namespace.
    if (readlinkSync("/proc/self") !== "1") return [];
    const children = readFileSync("/proc/1/task/1/children", "latin1").match(/\d+/g) ?? [];
    return children.filter((pid) => /\) Z [^)]*$/.test(readFileSync(`/proc/${pid}/stat`, "latin1"))).map(Number);
  } catch {
    return [];
  }
}

function openWaitpid(): (pid: number) => void {
  for (const library of LIBRARIES) {
    try {
      const { symbols } = dlopen(library, { waitpid: { args: ["i32", "ptr", "i32"], returns: "i32" } });
      return (pid) => void symbols.waitpid(pid, null, WNOHANG);
    } catch {
      // The loop tries the next name.
    }
  }
  return () => {};
}
