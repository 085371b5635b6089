// An alias of `bun bench/run.ts threads`.
import "./run.ts";
