// An alias of `bun bench/run.ts scrub`.
import "./run.ts";
