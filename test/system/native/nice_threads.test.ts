/** Network threads inherit the nice value of the process. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { loadNative } from "../../../native/native.ts";

/** Prints the nice value of each network thread, once the threads have set their names. */
const SCRIPT = `
  import { readFileSync, readdirSync } from "node:fs";
  import { loadNative } from ${JSON.stringify(join(import.meta.dir, "../../../native/native.ts"))};
  const calls = loadNative().newReactorCalls();
  const loop = calls.openShard();
  const shards = [calls.openShard(loop), calls.openShard(loop), loop];
  const read = (id, name) => readFileSync("/proc/self/task/" + id + "/" + name, "latin1");
  const threads = () => readdirSync("/proc/self/task").filter((id) => read(id, "comm") === "network\\n");
  const nice = (id) => read(id, "stat").split(") ")[1].split(" ")[16];
  const policy = (id) => read(id, "stat").split(") ")[1].split(" ")[38];
  while (threads().length < 2 || threads().some((id) => policy(id) !== "3")) await Bun.sleep(1);
  console.log(threads().map(nice).join());
  for (const shard of shards) shard.close();
`;

test.skipIf(!loadNative().capabilities.threads)("threads are as nice as the process", () => {
  const run = Bun.spawnSync(["nice", "-n", "3", process.execPath, "-e", SCRIPT], { stderr: "inherit" });
  const inherited = Bun.spawnSync(["nice", "-n", "3", "nice"]).stdout.toString().trim();
  expect(run.stdout.toString().trim()).toBe(`${inherited},${inherited}`);
});
