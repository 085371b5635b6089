/** Owns the directory that it is given until its input ends. */
import { connect } from "../../../engine/embed/index.ts";

const db = await connect(process.argv[2]!);
console.log("connected");
for await (const _ of process.stdin);
await db.close();
