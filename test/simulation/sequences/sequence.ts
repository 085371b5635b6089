/** Runs one sequence from sequences.ts, optionally with a planted bug: bun test/simulation/sequences/sequence.ts NAME [BUG] */
import { plant } from "../known_bugs.ts";

const [name, bug] = process.argv.slice(2);
if (bug !== undefined) plant(bug);
const { runSequence } = await import("./sequences.ts");
runSequence(name!);
process.exit(0); // brokers have timers left
