// Opens a tiered log, and prints the first warning or error about S3 credentials.
import { openLog } from "millrace";

function report(...parts) {
  const text = parts.map((part) => JSON.stringify(part, (_, value) => value?.message ?? value)).join(" ");
  if (!text.includes("credentials")) return;
  console.log(text);
  process.exit(0);
}

const log = await openLog({
  dir: process.argv[2],
  topic: "t",
  logger: { debug() {}, info() {}, warn: report, error: report },
  config: { "remote.storage.enable": true, "segment.bytes": 1 << 20 },
  properties: {
    "remote.log.storage.system.enable": true,
    "rsm.config.storage.s3.bucket.name": "logs",
    "remote.log.manager.task.interval.ms": 200,
  },
});
for (let count = 0; count < 3; count++) await log.append([{ value: "x".repeat(600_000) }]);
setTimeout(() => process.exit(1), 30_000);
