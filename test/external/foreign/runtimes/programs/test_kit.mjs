// Uses the parts of the test kit that load code or files on first use.
import { testBroker } from "millrace/testing";

const broker = await testBroker({ brokers: 2, topics: { t: ["one"] } });
const script = await fetch(new URL("/page.js", await broker.webUi()));
await broker.stopBroker(1);
await broker.reset();
const [{ value }] = await broker.waitForRecords("t", 1, { timeoutMs: 100_000 });
console.log(script.status, (await script.text()).includes("api/"), value);
await broker.close();
