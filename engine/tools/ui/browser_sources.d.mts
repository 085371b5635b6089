/** TypeScript sources, by name without the ending. */
export const SCRIPTS: Readonly<Record<string, string>>;
/** By the path that a browser asks for. */
export const FILES: ReadonlyMap<string, { readonly type: string; readonly text: string }>;
