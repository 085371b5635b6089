/** Draws how metadata changes are split, so that faults land between the batches and turns of one change. */
import type { MetadataSlices } from "../../engine/cluster/metadata/slices.ts";
import { METADATA_SLICES } from "../../engine/cluster/metadata/slices.ts";
import type { World } from "./world.ts";

const CHOICES: Readonly<Record<keyof MetadataSlices, readonly number[]>> = {
  batchRecords: [1, 1, 2, 5],
  turnSteps: [1, 3, 20],
  applyBytes: [1, 1, 300],
};

export function drawMetadataSlices(world: World): MetadataSlices {
  const draw = (name: keyof MetadataSlices) => {
    const all = [METADATA_SLICES[name], ...CHOICES[name]];
    return all[world.random(name).below(all.length)]!;
  };
  return { batchRecords: draw("batchRecords"), turnSteps: draw("turnSteps"), applyBytes: draw("applyBytes") };
}
