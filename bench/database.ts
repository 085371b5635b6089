// An alias of `bun bench/run.ts database`.
import "./run.ts";
