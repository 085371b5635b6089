// An alias of `bun bench/run.ts runtimes`.
import "./run.ts";
