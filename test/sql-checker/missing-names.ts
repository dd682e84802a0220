/** Decides when a transaction was allowed not to find a table. The oracle then gives the same answer without looking. */
import type { Step, Txn } from './history.ts';

/**
 * Returns the oracle's statement for a step that has not found a table which a concurrent transaction creates. A table
 * that an earlier transaction has created must be found.
 */
export function withoutLookup(
  { statement, response }: Step,
  txn: Txn,
  history: readonly Txn[],
): string | undefined {
  const { lookup } = statement;
  const isError = response?.error?.code === '42P01';
  const isMissing = lookup !== undefined && response?.rows[0]?.[0] === lookup.ifMissing;
  const name = isError
    ? /"(\w+)"/.exec(response.error?.message ?? '')?.[1]
    : isMissing && lookup.name;
  if (typeof name !== 'string') return undefined;
  const creation = new RegExp(`(CREATE (TABLE|MATERIALIZED VIEW) ${name}|INTO ${name} FROM)\\b`);
  const isCreatedMeanwhile = history.some(
    (other) =>
      other.session !== txn.session &&
      other.hasEffect &&
      other.end > txn.begin &&
      other.begin < txn.end &&
      other.steps.some((each) => creation.test(each.statement.sql)),
  );
  if (!isCreatedMeanwhile) return undefined;
  return isError ? 'TABLE missing' : `SELECT '${lookup?.ifMissing}'`;
}
