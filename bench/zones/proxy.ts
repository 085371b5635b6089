/** `proxy.ts HOST PORT...` runs the delay proxy of `millrace bench`, and reads its delay as delay_packets.c does. */
import { startDelayProxy } from "../../engine/io/system/delay_proxy.ts";

const [host, ...ports] = process.argv.slice(2);
const routes = ports.map((port) => ({ from: Number(port), to: Number(port) }));
const proxy = await startDelayProxy(routes, 0, host);
console.log("ready");
for await (const oneWayMicros of console) proxy.setRoundTrip(Number(oneWayMicros) / 500);
await proxy.stop();
