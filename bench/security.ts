// An alias of `bun bench/run.ts security`.
import "./run.ts";
