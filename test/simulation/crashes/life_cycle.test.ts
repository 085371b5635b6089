/** Every short history of one partition, then a crash: recovery has to cope with whatever an earlier event left. */
import { afterEach, describe, expect, mock, spyOn, test } from "bun:test";
import { Journal } from "../../../engine/storage/journal/journal.ts";
import { ReceiptWriter } from "../../../engine/storage/journal/receipts.ts";
import { Log } from "../../../engine/storage/log/log.ts";
import { SYNC_MODES } from "../../support/lived_directory.ts";
import { damage, live, sequences } from "./life_cycle.ts";
import { sampled } from "../../support/runner/form.ts";

const TIMEOUT_MS = 600_000;

describe.each([...SYNC_MODES])("fsyncs by %s", (mode) => {
  // Write-behind uses the journal too, so the journal alone gets the shorter histories.
  const length = mode === "journal" ? 2 : 3;

  test(
    `no ${length} operations and a crash lose or change a record`,
    async () => {
      const all = sequences(length);
      expect(all).toHaveLength(length === 3 ? 1_464 : 133);
      for (const sequence of sampled(all)) await live(mode, sequence);
    },
    TIMEOUT_MS,
  );

  test(
    "after any two operations, damage is harmless or reported, and the rest is salvaged",
    async () => {
      for (const sequence of sampled(sequences(2))) await live(mode, sequence, damage);
    },
    TIMEOUT_MS,
  );
});

describe("the enumeration finds a planted bug", () => {
  afterEach(() => void mock.restore());

  const openWithout = (option: string) => {
    const open = Log.open.bind(Log);
    spyOn(Log, "open").mockImplementation((options) => open({ ...options, [option]: undefined }));
  };

  async function search() {
    for (const sequence of sequences(1)) {
      for (const mode of SYNC_MODES) for (const ending of [undefined, damage]) await live(mode, sequence, ending);
    }
  }

  test.each([
    [
      "journal entries outlive their log",
      () => spyOn(Journal.prototype, "release").mockReturnValue(),
      /^journal: delete$/,
    ],
    ["recovery trusts pages whose writeback failed", () => openWithout("fsyncedOffset"), /^files: failed fsync$/],
    [
      "journal damage looks like a torn write",
      () => spyOn(ReceiptWriter.prototype, "add").mockReturnValue(),
      /^write-behind: $/,
    ],
    ["recovery takes all damage for a torn tail", () => openWithout("evidence"), /^files: $/],
  ])(
    "%s",
    async (_, plant, history) => {
      plant();
      await expect(search()).rejects.toThrow(history);
    },
    TIMEOUT_MS,
  );
});
