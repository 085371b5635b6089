import { expect } from "bun:test";
import { checkDatabase, connect } from "../../../engine/embed/index.ts";
import { Program } from "../programs/process.ts";

const ENDINGS = ["killed", "closing", "careless"];

/**
 * Keeps two writers on `dir`, and ends the older one, which is the owner, in each way. `commands` run
 * shared_writer.mjs, in turn.
 */
export async function expectNoLossAsOwnersChange(dir: string, commands: readonly (readonly string[])[]) {
  const ackedOf = ({ output }: Program) => output.match(/^acked/gm)?.length ?? 0;
  const writers: { name: string; program: Program }[] = [];
  const start = async () => {
    const name = `${ENDINGS[writers.length % ENDINGS.length]}-${writers.length}`;
    const program = Program.start([...commands[writers.length % commands.length]!, dir, name], { stdin: "pipe" });
    program.keepsAll = true;
    writers.push({ name, program });
    await program.waitFor(/acked 20\n/, 120_000);
  };
  const end = async ({ name, program }: (typeof writers)[number]) => {
    if (name.startsWith("killed")) return program.kill();
    program.write("\n");
    expect(await program.exited, program.output.slice(-1_000)).toBe(0);
  };
  await start();
  for (let at = 0; at < ENDINGS.length * commands.length; at++) {
    await start();
    await end(writers[at]!);
    const { program } = writers.at(-1)!;
    const before = ackedOf(program);
    await program.waitFor(new RegExp(`acked ${before + 5}\n`), 120_000);
  }
  await end(writers.at(-1)!);

  // The last owner was killed, and has left its socket.
  expect((await checkDatabase(dir)).filter(({ severity }) => severity !== "warning")).toEqual([]);
  await using db = await connect(dir);
  const records = await Array.fromAsync((await db.topic<number>("events")).read());
  for (const { name, program } of writers) {
    const values = records.filter(({ key }) => key === name).map(({ value }) => value);
    expect(values).toEqual([...values.keys()]);
    expect(values.length - ackedOf(program), name).toBeOneOf(name.startsWith("killed") ? [0, 1] : [0]);
  }
  const total = await (await db.topic("totals")).get("all");
  expect(total?.value).toBe(records.filter(({ value }) => value % 2 === 1).length);
}
