// Offloads a segment and reads it back in each round, which starts both Workers, and counts the event loops left open.
import { mkdirSync, readdirSync, readlinkSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { openLog } from "millrace";

const [root] = process.argv.slice(2);

async function waitUntil(holds) {
  for (const deadline = Date.now() + 20_000; !holds() && Date.now() < deadline;) await sleep(20);
}

function eventLoops() {
  return readdirSync("/proc/self/fd").filter((fd) => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`).includes("eventpoll");
    } catch {
      return false; // closed since the listing
    }
  }).length;
}

async function round(name) {
  const dir = `${root}/${name}`;
  mkdirSync(`${dir}-store`);
  const log = await openLog({
    dir,
    topic: "t",
    config: { "remote.storage.enable": true, "internal.segment.bytes": 2000, "local.retention.bytes": 1 },
    properties: {
      "remote.log.storage.system.enable": true,
      "rsm.config.storage.root": `${dir}-store`,
      "remote.log.manager.task.interval.ms": 50,
    },
  });
  for (const value of ["a", "b"]) await log.append({ value: value.repeat(1200) });
  const isOffloaded = () => !readdirSync(`${dir}/t-0`).includes(`${"0".repeat(20)}.log`);
  await waitUntil(isOffloaded);
  if (!isOffloaded() || (await Array.fromAsync(log.read())).length !== 2) throw new Error("not read from the store");
  await log.close();
}

await round("first");
const before = eventLoops();
for (const name of ["second", "third", "fourth"]) await round(name);
await waitUntil(() => eventLoops() <= before);
console.log(`${Math.max(0, eventLoops() - before)} leaked`);
