// An alias of `bun bench/run.ts container`.
import "./run.ts";
