/** The common part of bun:ffi and Deno's FFI. A "buffer" is a typed array, an "address" is opaque. */
export type ForeignType = "i32" | "u32" | "i64" | "buffer" | "address";

export const DARWIN_LIBRARY = "/usr/lib/libSystem.B.dylib";

export type Signatures<Name extends string> = Readonly<
  Record<Name, { readonly args: readonly ForeignType[]; readonly returns: ForeignType }>
>;

export type ForeignFunctions<Name extends string> = Readonly<Record<Name, (...args: unknown[]) => unknown>>;

export interface ForeignCalls {
  /** Throws if the library cannot be loaded. */
  open<Name extends string>(library: string, signatures: Signatures<Name>): ForeignFunctions<Name>;
  readInt32(address: unknown): number;
}
