/** Which blocks may wait for each other's turns at hot spans (TXN-44), as far as clients can tell from the failures. */
import type { Transaction } from './history.ts';

/** A hull needs at least this many failures in its table, and this many different rows in them. */
const HULL_FAILURES = 8;
const HULL_ROWS = 12;

/** Returns a test for the blocks that may share a window of turns with `own`, after the `failed` blocks. */
export function turnSharersOf(
  own: Transaction,
  failed: readonly Transaction[],
): (other: Transaction) => boolean {
  const hulls = tablesWithHulls(failed);
  const cycles = failed.map((transaction) => spansOf(transaction, hulls));
  const usedBy = (transaction: Transaction): string[] => [
    ...spansOf(transaction, hulls),
    ...transaction.uses.map(tableOf),
  ];
  const hot = new Set(usedBy(own).filter((span) => cycles.some((each) => each.includes(span))));
  // A cycle joins the windows of all its spans, and a span of a whole table joins those of its rows.
  for (const span of hot)
    for (const cycle of cycles)
      if (cycle.some((each) => each === span || tableOf(each) === span || each === tableOf(span)))
        for (const each of cycle) hot.add(each);
  return (other) => usedBy(other).some((span) => hot.has(span));
}

/** A hull can extend to a whole index, and includes the scans of its table. So it counts as that table. */
function spansOf({ uses, scans }: Transaction, hulls: ReadonlySet<string>): string[] {
  const spans = uses.map((used) => (hulls.has(tableOf(used)) ? tableOf(used) : used));
  return scans !== undefined && hulls.has(scans) ? [...spans, scans] : spans;
}

function tablesWithHulls(failed: readonly Transaction[]): Set<string> {
  const rowsByTable = Map.groupBy(new Set(failed.flatMap(({ uses }) => uses)), tableOf);
  const failuresIn = (table: string): number =>
    failed.filter(({ uses }) => uses.some((used) => tableOf(used) === table)).length;
  const hulls = new Set<string>();
  for (const [table, rows] of rowsByTable)
    if (rows.length >= HULL_ROWS && failuresIn(table) >= HULL_FAILURES) hulls.add(table);
  return hulls;
}

function tableOf(resource: string): string {
  return resource.replace(/:.*/, '');
}
