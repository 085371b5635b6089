/** A whole program for the database suite: `first_get.mjs millrace|sqlite DIR`. It prints its age at the first value. */
export {};

const [side, dir] = process.argv.slice(2) as [string, string];
const KEY = "key-00123456";

function report(value: unknown): void {
  if (typeof value !== "string") throw new Error(`the lookup returned ${String(value)}`);
  console.log(performance.now());
}

if (side === "millrace") {
  await using db = await (await import("millrace")).openDatabase(dir);
  report((await (await db.topic("latest", { values: "text" })).get(KEY))?.value);
} else {
  const db = await (await import("./open_sqlite.ts")).openSqlite(dir);
  report(db.prepare("SELECT value FROM latest WHERE key = ?").get(KEY)?.["value"]);
  db.close();
}
