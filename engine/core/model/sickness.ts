/** Why a broker counts as sick. A higher number says more about the cause. The numbers travel in broker heartbeats. */
export const Symptom = { DELAYS_ACKS: 1, ERRATIC: 2, SILENT: 3, SLOW_DISK: 4, WEAK_VOLUME: 5 } as const;

/** A broker's report about a peer or itself, or the controller's verdict. */
export interface SickBroker {
  readonly brokerId: number;
  /** A `Symptom`, perhaps one that only a later release knows. */
  readonly symptom: number;
}

const SYMPTOMS: ReadonlyMap<number, { readonly label: string; readonly text: string }> = new Map([
  [Symptom.DELAYS_ACKS, { label: "delays_acks", text: "it replicates much more slowly than the other brokers" }],
  [
    Symptom.ERRATIC,
    { label: "erratic", text: "many of its responses are very late, as with packet loss or a CPU quota" },
  ],
  [Symptom.SILENT, { label: "silent", text: "it does not respond to other brokers" }],
  [Symptom.SLOW_DISK, { label: "slow_disk", text: "its fsyncs take much longer than those of its followers" }],
  [
    Symptom.WEAK_VOLUME,
    { label: "weak_volume", text: "its volume is at its limit, and those of most brokers can write much more" },
  ],
]);

export function sicknessAdvice(symptom: number): string {
  if (symptom === Symptom.WEAK_VOLUME) {
    return "raise the volume's throughput or IOPS, or stop what else uses it; the broker then returns by itself";
  }
  return symptom === Symptom.SILENT
    ? "check its CPU, network, advertised name and certificate; until it is fenced, its peers' /health has any error"
    : "check its disk, CPU and network; it returns by itself once it keeps pace";
}

/** For log lines, problems and risks. */
export function symptomText(symptom: number): string {
  return SYMPTOMS.get(symptom)?.text ?? `symptom ${symptom}`;
}

/** For metrics. */
export function symptomLabel(symptom: number): string {
  return SYMPTOMS.get(symptom)?.label ?? String(symptom);
}

export interface ReplicaSet {
  readonly replicas: readonly number[];
  /** Absent: none. */
  readonly addingReplicas?: readonly number[];
  readonly isr: readonly number[];
}

/** All replicas but those that a reassignment is still copying. Majorities are counted among them. */
export function establishedReplicas({ addingReplicas, isr, replicas }: ReplicaSet): readonly number[] {
  if (addingReplicas === undefined || addingReplicas.length === 0) return replicas;
  return replicas.filter((id) => isr.includes(id) || !addingReplicas.includes(id));
}

/** An ISR keeps at least this many replicas when it loses one for being slow, so an ack still means most replicas. */
export function quickIsrMin(set: ReplicaSet, minIsr: number): number {
  return Math.max(majorityOf(establishedReplicas(set).length), minIsr);
}

export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}
