/**
 * What the bundle loads first (bundle.ts): the broker, without what the other commands need; for those,
 * the bundle of main.ts that lies beside it.
 */
import { sleep } from "../io/async/wait.ts";
import { SystemClock } from "../io/clock.ts";
import { runProcess } from "../tools/shell/process.ts";

const ALL_COMMANDS = "./all.js";

const FIRST_ANSWERS_MS = 100;

const ended = process.argv[2] === "serve"
  ? runProcess({ serve: async () => (await import("./serve/serve.ts")).serveCommand })
  : void require(ALL_COMMANDS);

/**
 * Bun collects garbage as soon as its first module has ended. For a broker that would be while the first
 * clients wait, and take 6 ms of theirs (bench/load, scenario "life").
 */
export const mayCollect = Promise.race([
  ended,
  sleep(new SystemClock(), FIRST_ANSWERS_MS),
]);
