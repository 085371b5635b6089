// For `deno test`, whose sanitizers fail a test that leaves a timer or a socket behind.
import { WAYS, runJobs } from "./queue_jobs.mjs";

const { Deno } = globalThis;

for (const [way, open] of Object.entries(WAYS)) {
  const dir = `${Deno.args[0]}/${way}`;

  Deno.test(`${way}, closed at once`, async () => {
    const { broker, db } = await open(dir);
    await (await db.queue("idle")).work(() => {});
    await db.close();
    await broker?.close();
  });

  Deno.test(`${way}, after jobs`, async () => void (await runJobs(way, dir)));
}
