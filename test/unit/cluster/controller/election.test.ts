/** Partition leader election, with an explicit case for each row of the decision table. */
import { describe, expect, test } from "bun:test";
import { oddCombinations } from "../../../../engine/core/base/decision_table.ts";
import { ELECTION_TABLE, NO_LEADER, elect } from "../../../../engine/cluster/controller/election.ts";
import type { Candidates, ElectionKind } from "../../../../engine/cluster/controller/election.ts";

const THREE: Candidates = { replicas: [1, 2, 3], isr: [1, 2, 3], eligible: [], lastLeader: null, leader: 1 };

function chosen(given: Partial<Candidates>, alive: readonly number[], kind: ElectionKind = "online") {
  return elect({ ...THREE, ...given }, kind, (id) => alive.includes(id));
}

test("every combination of facts meets exactly one row", () => {
  expect(oddCombinations(ELECTION_TABLE)).toEqual([]);
});

describe("a leader", () => {
  test("stays while it is in sync and alive, also where another is preferred by order", () => {
    expect(chosen({ leader: 3 }, [1, 2, 3])).toEqual({ leader: 3, losesRecords: false });
  });

  test("gives way to the first replica when that is asked for", () => {
    expect(chosen({ leader: 3 }, [1, 2, 3], "preferred")).toEqual({ leader: 1, losesRecords: false });
    expect(chosen({ leader: 3, isr: [2, 3] }, [1, 2, 3], "preferred").leader).toBe(3);
  });

  test("that died is followed by the first in sync, in the order of the replicas", () => {
    expect(chosen({ replicas: [1, 3, 2] }, [2, 3])).toEqual({ leader: 3, losesRecords: false });
    expect(chosen({ isr: [1, 2] }, [2, 3])).toEqual({ leader: 2, losesRecords: false });
  });

  test("is found among the eligible only when nobody is in sync", () => {
    expect(chosen({ isr: [], eligible: [2], leader: NO_LEADER }, [2, 3])).toEqual({ leader: 2, losesRecords: false });
    expect(chosen({ isr: [1], eligible: [2] }, [2, 3])).toEqual({ leader: NO_LEADER, losesRecords: false });
  });

  test("that was the last one leads again when nobody has everything", () => {
    const nobody = { isr: [], eligible: [], leader: NO_LEADER };
    expect(chosen({ ...nobody, lastLeader: 2 }, [2, 3])).toEqual({ leader: 2, losesRecords: true });
    expect(chosen({ ...nobody, lastLeader: 2 }, [3]).leader).toBe(NO_LEADER);
    expect(chosen({ ...nobody, eligible: [1], lastLeader: 2 }, [2, 3]).leader).toBe(NO_LEADER);
  });

  test("that lacks records is taken only where the topic allows it", () => {
    expect(chosen({ isr: [1] }, [2, 3])).toEqual({ leader: NO_LEADER, losesRecords: false });
    expect(chosen({ isr: [1] }, [2, 3], "unclean")).toEqual({ leader: 2, losesRecords: true });
    expect(chosen({ isr: [1, 3] }, [2, 3], "unclean")).toEqual({ leader: 3, losesRecords: false });
  });
});
