/** The bulk changes of `npm run bench -- large`. Each affects a twelfth of pgbench's accounts, and has a data check. */

export const ROWS_PER_SCALE = 100_000;
const SLICES = 12;

/** The accounts from `first` to `last`. */
export interface Slice {
  readonly first: number;
  readonly last: number;
  readonly rows: number;
}

export interface BulkChange {
  readonly name: string;
  readonly title: string;
  /** Runs before the timed statement. */
  readonly prepare?: (slice: Slice) => string;
  readonly statement: (slice: Slice) => string;
  /** A query that must return true afterwards. */
  readonly check: (slice: Slice) => string;
}

const within = ({ first, last }: Slice): string => `aid BETWEEN ${first} AND ${last}`;
const copyName = ({ first }: Slice): string => `accounts_${first}`;
const copy = (slice: Slice): string =>
  `CREATE TABLE ${copyName(slice)} AS SELECT * FROM pgbench_accounts WHERE ${within(slice)}`;

/** Checks that a table has every account of the slice, with the balances of pgbench's history plus `added` each. */
function hasAccounts(table: string, slice: Slice, added: number): string {
  const history = `SELECT coalesce(sum(delta), 0) FROM pgbench_history WHERE ${within(slice)}`;
  return `SELECT count(*) = ${slice.rows} AND sum(abalance) = ${added * slice.rows} + (${history})
    FROM ${table} WHERE ${within(slice)}`;
}

export const BULK_CHANGES: readonly BulkChange[] = [
  {
    name: 'update',
    title: 'UPDATE',
    statement: (slice) =>
      `UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE ${within(slice)}`,
    check: (slice) => hasAccounts('pgbench_accounts', slice, 1),
  },
  {
    name: 'delete',
    title: 'DELETE',
    statement: (slice) => `DELETE FROM pgbench_accounts WHERE ${within(slice)}`,
    // Only the two neighbours of the slice remain.
    check: ({ first, last }) => `SELECT count(*) = 2 AND sum(aid) = ${first + last}
      FROM pgbench_accounts WHERE aid BETWEEN ${first - 1} AND ${last + 1}`,
  },
  {
    name: 'create',
    title: 'CREATE TABLE AS',
    statement: copy,
    check: (slice) => hasAccounts(copyName(slice), slice, 0),
  },
  {
    name: 'retype',
    title: 'change of type',
    prepare: copy,
    statement: (slice) => `ALTER TABLE ${copyName(slice)} ALTER COLUMN abalance TYPE bigint`,
    check: (slice) => hasAccounts(copyName(slice), slice, 0),
  },
];

/** Returns one twelfth of the accounts. Every run of a change has its own, so that it finds the rows as loaded. */
export function sliceOf(scale: number, index: number): Slice {
  const rows = Math.floor((scale * ROWS_PER_SCALE) / SLICES);
  return { first: index * rows + 1, last: (index + 1) * rows, rows };
}

/** The slices of the timed changes start at 0, and those of the changes beside small transactions at this index. */
export const INTERFERING_SLICES = BULK_CHANGES.length;
/** The slice in which the small transactions work. No bulk change touches it. */
export const SMALL_TRANSACTIONS_SLICE = SLICES - 1;
