/** Runs in a namespace whose name server is 127.0.0.1, and never answers. Prints what a node and a command report. */
import { Nodes } from "../../../support/node/nodes.ts";
import { Program, run } from "../../../support/programs/process.ts";
import { SERVER_ENTRY } from "../../../support/programs/server_entry.ts";

await Bun.udpSocket({ hostname: "127.0.0.1", port: 53, socket: { data() {} } });

const nodes = new Nodes(["broker"], { "controller.quorum.voters": "2@silent.test:9093" });
const millrace = [process.execPath, SERVER_ENTRY];
const node = Program.start([...millrace, "serve", "--config", nodes.node(1).config]);
const { stderr } = await run([...millrace, "topics", "--list", "--bootstrap-server", "silent.test:9092"]);
console.log(stderr);
await node.waitFor(/lookup/, 60_000).catch(() => {});
console.log(node.output);
await node.kill();
await nodes.remove();
process.exit(0);
