import { DataDirectoryError } from "../../core/model/errors.ts";
import { PartitionDamaged } from "../../core/model/partition_damaged.ts";

const REMEDY =
  "In a program, close the database and call restoreDatabase(folder, newDir), " +
  "or recoverDatabase(dir, { acceptLoss: true })";

/** The engine's messages name commands, which the library-only package lacks. */
export function rethrowWithRemedy(error: unknown): never {
  if (!(error instanceof DataDirectoryError) || error.message.endsWith(REMEDY)) throw error;
  if (!(error instanceof PartitionDamaged || error.cause instanceof PartitionDamaged)) throw error;
  throw new DataDirectoryError("DAMAGED", `${error.message}. ${REMEDY}`, error);
}
