import { DataDirectoryError } from "../../core/model/errors.ts";

const OF_A_PARTITION = /accept-loss|its directory was removed/;
const REMEDY =
  "In a program, close the database and call restoreDatabase(folder, newDir), " +
  "or recoverDatabase(dir, { acceptLoss: true })";

/** The engine's messages name commands, which the library-only package lacks. */
export function rethrowWithRemedy(error: unknown): never {
  if (!(error instanceof DataDirectoryError) || !OF_A_PARTITION.test(error.message)) throw error;
  throw new DataDirectoryError("DAMAGED", `${error.message}. ${REMEDY}`, error);
}
