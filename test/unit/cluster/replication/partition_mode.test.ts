/**
 * Each script is the life of one partition. A line is a command, or `EVENT -> MODE`, with `(opens Connection)` if the event
 * makes a connection connect. The partition starts in sync and durable, and only the connection "fetching" works.
 */
import { expect, test } from "bun:test";
import type { FollowedPartition } from "../../../../engine/cluster/replication/followed_partition.ts";
import { TRANSITIONS, nextMode } from "../../../../engine/cluster/replication/partition_mode.ts";
import type { ConnectionStates, Mode, ModeEvent } from "../../../../engine/cluster/replication/partition_mode.ts";
import { PartitionProgress } from "../../../../engine/cluster/replication/partition_progress.ts";
import type { ProgressContext } from "../../../../engine/cluster/replication/partition_progress.ts";
import type { Clock } from "../../../../engine/io/clock.ts";

const MODES = Object.keys(TRANSITIONS) as Mode[];
const EVENTS: readonly ModeEvent[] = ["fetched", "streamed", "stalled", "detached"];

const SCRIPTS: Readonly<Record<string, string>> = {
  "a partition is fetched until its stream is connected": `
    fetched -> fetching (opens streaming light)
    up streaming light
    fetched -> streaming light
    streamed -> streaming light`,
  "only a durable, in-sync partition with records of this epoch is streamed": `
    up streaming light
    set durableOffset 9
    fetched -> fetching
    set durableOffset 10
    set isStreamable false
    fetched -> fetching
    set isStreamable true
    set leaderEpoch 2
    fetched -> fetching
    set leaderEpoch 1
    set isOffered false
    fetched -> fetching
    set isOffered true
    fetched -> streaming light`,
  "a heavy partition changes streams through the fetcher, and returns after ten seconds": `
    up streaming light
    fetched -> streaming light
    frame 262143
    streamed -> streaming light
    frame 262144
    streamed -> fetching
    fetched -> fetching (opens streaming heavy)
    up streaming heavy
    fetched -> streaming heavy
    wait 9999
    streamed -> streaming heavy
    wait 1
    streamed -> fetching
    fetched -> streaming light`,
  "no change of weight leaves a stream while the fetcher has no connection": `
    up streaming light
    up streaming heavy
    fetched -> streaming light
    down fetching
    frame 500000
    streamed -> streaming light (opens fetching)
    up fetching
    streamed -> fetching
    fetched -> streaming heavy
    down fetching
    wait 10000
    streamed -> streaming heavy (opens fetching)`,
  "a lagging partition changes fetchers only when the other one is connected": `
    up streaming light
    set isBehind true
    fetched -> fetching (opens catching up)
    up catching up
    fetched -> catching up
    fetched -> catching up
    set isBehind false
    down fetching
    fetched -> catching up (opens fetching)
    up fetching
    fetched -> fetching
    fetched -> streaming light`,
  "a stalled partition leaves its stream for a working fetcher, and stays there for a backoff": `
    up streaming light
    fetched -> streaming light
    down fetching
    stalled -> streaming light (opens fetching)
    up fetching
    stalled -> fetching
    wait 999
    fetched -> fetching
    wait 1
    fetched -> streaming light`,
  "a detached partition has no choice": `
    up streaming light
    fetched -> streaming light
    down fetching
    detached -> fetching
    up fetching
    fetched -> fetching
    wait 1000
    fetched -> streaming light`,
};

/** Returns the lines with the results that the events had. */
function run(lines: readonly string[]): string[] {
  let nowMs = 0;
  let opened = "";
  const state = {
    leaderEpoch: 1,
    epochs: { latestEpoch: 1 },
    logEndOffset: 10,
    durableOffset: 10,
    isStreamable: true,
    isBehind: false,
    isOffered: true,
    isFollowing: () => true,
  };
  const connectionOf = (mode: Mode) => ({
    isWorking: mode === "fetching",
    open: () => void (opened += ` (opens ${mode})`),
  });
  const connections = Object.fromEntries(MODES.map((mode) => [mode, connectionOf(mode)]));
  const progress = new PartitionProgress(state as unknown as FollowedPartition, {
    clock: { monotonicMs: () => nowMs } as Clock,
    settings: { partitionBytesMax: 1 << 20, backoffMs: 1_000 },
    connections: connections as unknown as ProgressContext["connections"],
    streamsTo: () => state.isOffered,
  });
  return lines.map((line) => {
    const [command, ...words] = line.split(" ");
    opened = "";
    if (command === "up" || command === "down") connections[words.join(" ")]!.isWorking = command === "up";
    else if (command === "set") Object.assign(state, { [words[0]!]: JSON.parse(words[1]!) as unknown });
    else if (command === "wait") nowMs += Number(words[0]);
    else if (command === "frame") progress.weigh(Number(words[0]));
    else return `${command} -> ${progress.step(command as ModeEvent)}${opened}`;
    return line;
  });
}

test.each(Object.entries(SCRIPTS))("%s", (_, script) => {
  const lines = script.trim().split(/\n\s*/);
  expect(run(lines)).toEqual(lines);
});

test("whatever the facts, only a detach leads to a connection that does not work, and each listed transition occurs", () => {
  for (const mode of MODES) {
    for (const [event, exits] of Object.entries(TRANSITIONS[mode])) {
      const reached = new Set<Mode>();
      for (let bits = 0; bits < 2 ** (3 + MODES.length); bits++) {
        const bit = (at: number): boolean => ((bits >> at) & 1) === 1;
        const connections = Object.fromEntries(
          MODES.map((connection, at) => [connection, { isWorking: bit(3 + at) }]),
        ) as ConnectionStates;
        const facts = { isBehind: bit(0), isHeavy: bit(1), mayStream: bit(2) };
        const next = nextMode(mode, event as ModeEvent, facts, connections);
        if (next === mode) continue;
        reached.add(next);
        if (event !== "detached") expect(connections[next].isWorking).toBe(true);
      }
      expect(reached).toEqual(new Set(exits));
    }
  }
});

test("an event from a connection that does not have the partition fails an assertion", () => {
  const facts = { isBehind: false, isHeavy: false, mayStream: false };
  for (const mode of MODES) {
    for (const event of EVENTS.filter((each) => (each === "fetched") === mode.startsWith("streaming"))) {
      expect(() => nextMode(mode, event, facts, {} as ConnectionStates)).toThrow(
        "an event that this mode does not have",
      );
    }
  }
});
