// An alias of `bun bench/run.ts follower-memory`.
import "./run.ts";
