// Offloads 4,000 records to the bucket "logs", and reads them back.
import { readdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { openLog } from "millrace";

const [dir] = process.argv.slice(2);
const log = await openLog({
  dir,
  topic: "t",
  logger: { debug() {}, info() {}, warn: console.error, error: console.error },
  config: { "remote.storage.enable": true, "segment.bytes": 1 << 20, "local.retention.bytes": 1 },
  properties: {
    "remote.log.storage.system.enable": true,
    "rsm.config.storage.s3.bucket.name": "logs",
    "remote.log.manager.task.interval.ms": 200,
  },
});
const valueAt = (offset) => String(offset).padEnd(1000);
for (let at = 0; at < 4000; at += 100)
  await log.append(Array.from({ length: 100 }, (_, more) => ({ value: valueAt(at + more) })));
while (readdirSync(`${dir}/t-0`).filter((name) => name.endsWith(".log")).length > 1) await sleep(50);
let right = 0;
for await (const { offset, value } of log.read()) right += Number(new TextDecoder().decode(value) === valueAt(offset));
await log.close();
console.log(right);
