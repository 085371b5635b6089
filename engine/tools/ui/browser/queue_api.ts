export interface QueueApi {}
