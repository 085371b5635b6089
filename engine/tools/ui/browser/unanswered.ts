import { NoResponse } from "./server.ts";

/** A `catch` handler for a change. `doubt` says what may have happened if no response came, and what to do. */
export function ifUnanswered(doubt: string): (error: unknown) => never {
  return (error) => {
    throw error instanceof NoResponse ? new Error(`No response came. ${doubt}`, { cause: error }) : error;
  };
}
