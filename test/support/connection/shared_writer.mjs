// `shared_writer.mjs DIR NAME` writes until it gets input, and prints the number of each acknowledged write.
import { ConflictError, connect } from "millrace";

const [dir, name] = process.argv.slice(2);
const db = await connect(dir);
const events = await db.topic("events");
const totals = await db.topic("totals");
let isOver = false;
process.stdin.once("data", () => ((isOver = true), process.stdin.destroy()));

async function counted(record) {
  for (;;) {
    const total = await totals.get("all");
    const next = { key: "all", value: (total?.value ?? 0) + 1 };
    try {
      const ifLastOffset = total?.offset ?? null;
      return await db.atomic().append(totals, next, { ifLastOffset }).append(events, record).commit();
    } catch (error) {
      if (!(error instanceof ConflictError)) throw error;
    }
  }
}

for (let value = 0; ; value++) {
  await (value % 2 === 0 ? events.append({ key: name, value }) : counted({ key: name, value }));
  console.log(`acked ${value}`);
  if (isOver) break;
}
if (!name.startsWith("careless")) await db.close();
