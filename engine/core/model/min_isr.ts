export interface CountedReplicas {
  readonly replicas: readonly number[];
  readonly addingReplicas: readonly number[];
}

/** min.insync.replicas, capped at the number of replicas. Those that a reassignment is adding do not count yet. */
export function effectiveMinIsr(configured: number, { addingReplicas, replicas }: CountedReplicas): number {
  return Math.max(1, Math.min(configured, replicas.length - addingReplicas.length));
}
