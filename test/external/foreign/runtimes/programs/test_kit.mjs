// Uses the parts of the test kit that load code or files on first use.
import { testBroker } from "millrace/testing";

const broker = await testBroker({ brokers: 2, topics: { t: ["one"] } });
const url = await broker.webUi();
const script = await fetch(new URL("/page.js", url));
const message = await fetch(new URL("/api/message", url), {
  method: "POST",
  headers: { "content-type": "application/json" },
  body: JSON.stringify({ topic: "t", partition: 0, offset: 0 }),
});
console.log(atob((await message.json()).value));
await broker.stopBroker(1);
await broker.reset();
const [{ value }] = await broker.waitForRecords("t", 1, { timeoutMs: 100_000 });
console.log(script.status, (await script.text()).includes("api/"), value);
await broker.close();
