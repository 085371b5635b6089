/** Volumes in bytes a second, and loads for them. All are a fiftieth of the real ones, since disks keep every byte. */
import { WriteLoad } from "../../../engine/cluster/replication/sick_peers/write_load.ts";
import type { Ward } from "./ward.ts";

const SCALE = 50;

export const GP3 = (125 * 2 ** 20) / SCALE;
export const WEAK = (30 * 2 ** 20) / SCALE;
export const HEAVY_LOAD = 100e6 / SCALE;

/** The journal catches the segments up in pieces, which must take no longer than on a real volume. */
export const SCALED = {
  tuning: {
    journal: {
      pieceBytes: 2 ** 15,
      writeBackBytesMin: 2 ** 13,
      heldBytesMax: 2 ** 19,
      fileBytes: 2 ** 21,
      fileBytesMax: 2 ** 23,
    },
  },
};

/** Leaders allow the stalls that they would allow under the real load. */
export function scaledStalls(): Disposable {
  const before = Object.getOwnPropertyDescriptor(WriteLoad.prototype, "add")!;
  const add = before.value as WriteLoad["add"];
  WriteLoad.prototype.add = function (this: WriteLoad, bytes: number): void {
    add.call(this, SCALE * bytes);
  };
  return { [Symbol.dispose]: () => void Object.defineProperty(WriteLoad.prototype, "add", before) };
}

export function loadVolumes(ward: Ward, bytesPerSecond: readonly number[], load: number): void {
  for (const [index, rate] of bytesPerSecond.entries()) ward.node(index + 1).throttleVolume(rate);
  ward.load.bytesPerSecond = load;
}
