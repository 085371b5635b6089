// Holds the directory until it is killed, after a Worker has tried to open it too.
import process from "node:process";
import { Worker, isMainThread, parentPort, workerData } from "node:worker_threads";
import { openLog } from "millrace";

if (isMainThread) {
  const dir = process.argv[2];
  const log = await openLog({ dir, topic: "t" });
  setInterval(() => log.highWatermark, 1000);
  new Worker(new URL(import.meta.url), { workerData: dir }).on("message", (code) =>
    console.log(`the Worker got ${code}`),
  );
} else {
  parentPort.postMessage(
    await openLog({ dir: workerData, topic: "t" }).then(
      () => "the log",
      ({ code }) => code,
    ),
  );
}
