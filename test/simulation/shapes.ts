/** Cluster topologies of the simulation. This file imports no engine code, so that a bug can be planted later. */

/** Controllers run in the broker processes, on three dedicated machines, or as a single one that never fails. */
export const CONTROLLERS = ["combined", "apart", "steady"] as const;
export type Controllers = (typeof CONTROLLERS)[number];

/** Six consecutive seeds cover each shape once. */
export function shapeOf(seed: number): { readonly nodes: number; readonly controllers: Controllers } {
  return { nodes: seed % 2 === 1 ? 3 : 5, controllers: CONTROLLERS[seed % CONTROLLERS.length]! };
}
