/** Runs the event-sourced service and the outbox of the manual under kill -9. */
import { afterAll, expect, test } from "bun:test";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PAGE_TIMEOUT_MS, blocksOf, makeClone, readPage } from "../../support/docs/pages.ts";
import { problemsIn } from "../../support/programs/millrace.ts";
import { Program, mustRun } from "../../support/programs/process.ts";

const KILLS = Number(process.env["MILLRACE_ROUNDS"] ?? 10);

const folder = makeClone();
const cwd = join(folder, "program");
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const [bank] = blocksOf(readPage("docs/develop/embedding.md"), "js");
const [outbox] = blocksOf(readPage("docs/develop/job-queue.md"), "js");
writeFileSync(join(cwd, "bank.mjs"), bank!.text);
writeFileSync(join(cwd, "outbox.mjs"), outbox!.text);

/** The driver prints "ack ID" for each acknowledged write, or with "check" catches up and prints JSON. */
async function underKills<Result>(driver: string): Promise<{ acknowledged: string[]; result: Result }> {
  writeFileSync(join(cwd, "driver.mjs"), driver);
  const command = [process.execPath, "--no-install", "driver.mjs"];
  const acknowledged: string[] = [];
  for (let round = 0; round < KILLS; round++) {
    const program = Program.start([...command, String(round)], { cwd });
    await program.waitFor(new RegExp(`(ack [^\\n]+\\n){${5 + 7 * (round % 10)}}`), PAGE_TIMEOUT_MS);
    await program.kill();
    acknowledged.push(...Array.from(program.output.matchAll(/^ack (.+)\n/gm), ([, id]) => id!));
  }
  return { acknowledged, result: JSON.parse((await mustRun([...command, "check"], { cwd })).stdout) };
}

const PRELUDE = `
import { appendFileSync, writeSync } from "node:fs";
const round = process.argv[2];
const stop = new AbortController();
const until = async (holds) => { while (!(await holds())) await new Promise((resolve) => setTimeout(resolve, 5)); };
`;

test(
  "no money is lost, overdrawn or counted twice",
  async () => {
    type Result = { events: { key: string; value: { amount: number } }[]; balances: Record<string, number> };
    const { acknowledged, result } = await underKills<Result>(`${PRELUDE}
import { balances, db, events, projectBalances, transfer } from "./bank.mjs";
const names = ["a", "b", "c", "d", "e"];
if (events.endOffset() === 0) await events.append(names.map((key) => ({ key, value: { amount: 100 } })));
const projecting = projectBalances(stop.signal);
if (round === "check") {
  const all = await Array.fromAsync(events.read());
  await until(async () => (await events.position("balances")).offsets[0] > all.at(-1).offset);
  const projected = await Promise.all(names.map(async (key) => [key, (await balances.get(key)).value]));
  console.log(JSON.stringify({ events: all, balances: Object.fromEntries(projected) }));
  stop.abort();
  await projecting;
  await db.close();
} else {
  const any = () => names[Math.floor(Math.random() * names.length)];
  await Promise.all(names.map(async () => {
    for (;;) if (await transfer(any(), any(), 1 + Math.floor(Math.random() * 60))) writeSync(1, "ack transfer\\n");
  }));
}`);
    const replayed: Record<string, number> = {};
    for (const { key, value } of result.events) {
      replayed[key] = (replayed[key] ?? 0) + value.amount;
      expect(replayed[key]).toBeGreaterThanOrEqual(0);
    }
    expect(Object.values(replayed).reduce((sum, balance) => sum + balance)).toBe(500);
    expect(result.balances).toEqual(replayed);
    expect(result.events.length).toBeGreaterThanOrEqual(5 + 2 * acknowledged.length);
    expect(await problemsIn(join(cwd, "bank"))).toBe("");
  },
  2 * PAGE_TIMEOUT_MS,
);

test(
  "exactly the stored orders are announced",
  async () => {
    const { acknowledged, result } = await underKills<{ key: string; value: { status?: string } }[]>(`${PRELUDE}
import { db, orders, outbox, placeOrder, relay } from "./outbox.mjs";
await relay((_, { order }) => appendFileSync("delivered.txt", order + "\\n"));
if (round === "check") {
  await placeOrder("last", {});
  await until(async () => Object.values(await outbox.counts()).every((count) => count === 0));
  console.log(JSON.stringify(await Array.fromAsync(orders.read())));
  await db.close();
} else {
  await Promise.all([0, 1, 2].map(async (writer) => {
    for (let count = 0; ; count++) {
      const id = [round, writer, count].join("-");
      await placeOrder(id, { count });
      writeSync(1, "ack " + id + "\\n");
    }
  }));
}`);
    const keysOf = (status?: string) => result.filter(({ value }) => value.status === status).map(({ key }) => key);
    const stored = keysOf();
    expect(keysOf("announced").sort()).toEqual(stored.toSorted());
    expect(stored).toEqual(expect.arrayContaining(acknowledged));
    expect([...new Set(readFileSync(join(cwd, "delivered.txt"), "utf8").trim().split("\n"))]).toEqual(stored);
  },
  2 * PAGE_TIMEOUT_MS,
);
