import { excerpt } from "../limits.ts";
import { DataError, SchemaError } from "../schema.ts";

/** @bufbuild/protobuf reports bad input with plain errors. */
export function translatingErrors<Result>(
  errorClass: typeof SchemaError | typeof DataError,
  context: string,
  call: () => Result,
): Result {
  try {
    return call();
  } catch (error) {
    if (error instanceof SchemaError || error instanceof DataError || !Error.isError(error)) throw error;
    throw new errorClass(`${context}: ${excerpt(error.message)}`, { cause: error });
  }
}
