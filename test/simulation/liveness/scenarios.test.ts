/** One run of each ailment. `npm run simulate -- --liveness` runs more. */
import { expect, test } from "bun:test";
import { AILMENTS } from "./ailments.ts";
import { runLiveness } from "./liveness_scenario.ts";

const OF_A_MACHINE = ["slow disk", "slow CPU", "packet loss", "cut from one peer", "off", "paused"];

test.each(Object.keys(AILMENTS))(
  "%s",
  (ailment) => {
    expect(() => runLiveness({ seed: 2, ailment, brokers: 3 })).not.toThrow();
  },
  60_000,
);

test.each(OF_A_MACHINE)(
  "%s, on the active controller",
  (ailment) => {
    expect(() => runLiveness({ seed: 3, ailment, brokers: 3, isOnController: true })).not.toThrow();
  },
  60_000,
);

test.each([
  ["two voters that win their polls together do not split the vote", 95],
  ["a stall that most brokers are still in accuses nobody", 2383],
])(
  "%s",
  (_, seed) => {
    expect(() => runLiveness({ seed })).not.toThrow();
  },
  60_000,
);
