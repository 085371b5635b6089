// An alias of `bun bench/run.ts release`.
import "./run.ts";
