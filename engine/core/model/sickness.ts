/** Why a broker counts as sick. A higher number says more about the cause. The numbers travel in broker heartbeats. */
export const Symptom = { DELAYS_ACKS: 1, ERRATIC: 2, SILENT: 3, SLOW_DISK: 4 } as const;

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
]);

export const SICKNESS_ADVICE = "check its disk, CPU and network; it returns by itself once it keeps pace";

/** For log lines, problems and risks. */
export function symptomText(symptom: number): string {
  return SYMPTOMS.get(symptom)?.text ?? `symptom ${symptom}`;
}

/** For metrics. */
export function symptomLabel(symptom: number): string {
  return SYMPTOMS.get(symptom)?.label ?? String(symptom);
}

/** An ISR keeps at least this many replicas when it loses one for being slow, so an ack still means most replicas. */
export function quickIsrMin(replicaCount: number, minIsr: number): number {
  return Math.max(majorityOf(replicaCount), minIsr);
}

export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}
