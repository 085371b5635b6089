/** The clusters of stories. Nothing of the engine is loaded here: a known bug may be planted afterwards. */

/** In the brokers' processes; on three machines of their own; or one that never dies. */
export const CONTROLLERS = ["combined", "apart", "steady"] as const;
export type Controllers = (typeof CONTROLLERS)[number];

/** Six seeds in a row have each shape once. */
export function shapeOf(seed: number): { readonly nodes: number; readonly controllers: Controllers } {
  return { nodes: seed % 2 === 1 ? 3 : 5, controllers: CONTROLLERS[seed % CONTROLLERS.length]! };
}
