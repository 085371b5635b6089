// An alias of `bun bench/run.ts registry`.
import "./run.ts";
