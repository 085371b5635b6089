export type Nothing = Record<never, never>;

export interface ListQuery {
  readonly filter: string;
  /** The row field to sort by. */
  readonly sort: string;
  readonly descending: boolean;
  readonly skip: number;
}

export interface Listed<Row> {
  readonly total: number;
  readonly skip: number;
  readonly rowsMax: number;
  readonly rows: readonly Row[];
}
