export function stampBuild(build: () => Promise<void>): Promise<void>;
export function isStaleClone(): boolean;
