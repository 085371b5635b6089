export interface DiffLine {
  readonly kind: "same" | "removed" | "added";
  readonly text: string;
}

/** The size of the comparison table. Beyond it, the whole changed region counts as replaced. */
const CELLS_MAX = 16_000_000;

/** The lines between the common head and tail. A comma at the end of a line is no change. */
interface Region {
  readonly head: number;
  readonly tail: number;
  readonly rows: number;
  readonly columns: number;
  readonly isSame: (row: number, column: number) => boolean;
  readonly isCompared: boolean;
}

function changedRegion(before: readonly string[], after: readonly string[]): Region {
  const [old, fresh] = [before, after].map((lines) => lines.map((line) => line.replace(/,$/, "")));
  const shortest = Math.min(old.length, fresh.length);
  let head = 0;
  let tail = 0;
  while (head < shortest && old[head] === fresh[head]) head++;
  while (head + tail < shortest && old.at(-1 - tail) === fresh.at(-1 - tail)) tail++;
  const rows = old.length - head - tail;
  const columns = fresh.length - head - tail;
  const isSame = (row: number, column: number): boolean => old[head + row] === fresh[head + column];
  return { head, tail, rows, columns, isSame, isCompared: rows * columns <= CELLS_MAX };
}

/** Whether `lineDiff` may list unchanged lines as replaced. */
export function isDiffCoarse(before: readonly string[], after: readonly string[]): boolean {
  return !changedRegion(before, after).isCompared;
}

/** A shortest list of changes that turns `before` into `after`. */
export function lineDiff(before: readonly string[], after: readonly string[]): DiffLine[] {
  const { columns, head, isCompared, isSame, rows, tail } = changedRegion(before, after);
  const table = new Uint16Array(isCompared ? rows * columns : 0);
  /** The number of common lines from this pair on. */
  const common = (row: number, column: number): number =>
    isCompared && row < rows && column < columns ? table[row * columns + column] : 0;
  for (let cell = table.length - 1; cell >= 0; cell--) {
    const row = Math.floor(cell / columns);
    const column = cell % columns;
    table[cell] = isSame(row, column)
      ? common(row + 1, column + 1) + 1
      : Math.max(common(row + 1, column), common(row, column + 1));
  }
  const same = (text: string): DiffLine => ({ kind: "same", text });
  const lines = after.slice(0, head).map(same);
  for (let row = 0, column = 0; row < rows || column < columns;) {
    if (row < rows && column < columns && isSame(row, column)) {
      lines.push(same(after[head + column++]));
      row++;
    } else if (row < rows && (column === columns || common(row + 1, column) >= common(row, column + 1))) {
      lines.push({ kind: "removed", text: before[head + row++] });
    } else lines.push({ kind: "added", text: after[head + column++] });
  }
  return lines.concat(after.slice(after.length - tail).map(same));
}
