// An alias of `bun bench/run.ts tiered`.
import "./run.ts";
