// An alias of `bun bench/run.ts scaling`.
import "./run.ts";
