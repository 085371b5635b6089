import { DataDirectoryError } from "./errors.ts";

/** A partition that lacks records which it had. A restore or a salvage makes it usable again. */
export class PartitionDamaged extends DataDirectoryError {
  constructor(message: string) {
    super("DAMAGED", message);
  }
}
