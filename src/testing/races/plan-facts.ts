/** What a statement locks, tests and assigns. Columns go by name, because partitions number them differently. */
import { stepsOfChange } from '../../../sql/algebra/change-parts.ts';
import type { Change } from '../../../sql/algebra/change.ts';
import type { Rel } from '../../../sql/algebra/rel.ts';
import type { ColumnId, Scalar } from '../../../sql/algebra/scalar.ts';
import { columnsIn, relsIn, scalarsOf } from '../../../sql/algebra/walk.ts';
import { conjunctsOf } from '../../../sql/optimize/conditions.ts';
import { withoutCasts } from '../../../sql/plan/column-uses.ts';
import { isIntegerType } from '../../../sql/types/sql-type.ts';

export interface PlanFacts {
  /** The scans whose rows are locked, by the id of their key column. `skipping` stands for SKIP LOCKED. */
  readonly lockedScans: Map<ColumnId, 'locking' | 'target' | 'skipping'>;
  /** The scans of `lockedScans` that have only FOR KEY SHARE, which lets most updates pass. */
  readonly keyShareScans: Set<ColumnId>;
  /** True if it has ON CONFLICT, so that a concurrent insert does not make it fail. */
  isUpsert: boolean;
  /** The columns that its updates set. */
  readonly assigned: Set<string>;
  /** Those assigned columns that get a value which does not depend on their previous one. */
  readonly overwritten: Set<string>;
  /** The columns of the changed rows that its conditions use. */
  readonly tested: Set<string>;
  /** Those tested columns whose concurrent change makes it skip the row, or decide again. */
  readonly rechecked: Set<string>;
  /** Those rechecked columns that must have a particular value, unlike `n` in `SET n = n - 1 WHERE n >= 1`. */
  readonly compared: Set<string>;
  /** Those compared columns for which only one value passes, unlike `state` in `WHERE state <> 'closed'`. */
  readonly pinned: Set<string>;
}

export function factsOf(rel: Rel | undefined): PlanFacts {
  const facts: PlanFacts = {
    lockedScans: new Map(),
    keyShareScans: new Set(),
    isUpsert: false,
    assigned: new Set(),
    overwritten: new Set(),
    tested: new Set(),
    rechecked: new Set(),
    compared: new Set(),
    pinned: new Set(),
  };
  const parts = rel === undefined ? [] : relsIn(rel);
  const targets = parts.flatMap((part) => (part.kind === 'lock' ? part.targets : []));
  for (const { keyColumn, isSkipping } of targets) {
    facts.lockedScans.set(keyColumn.id, isSkipping ? 'skipping' : 'locking');
    if (
      targets.every((each) => each.keyColumn.id !== keyColumn.id || each.strength === 'key share')
    )
      facts.keyShareScans.add(keyColumn.id);
  }
  for (const part of parts) if (part.kind === 'change') addChange(facts, part.change);
  return facts;
}

function addChange(facts: PlanFacts, change: Change): void {
  const isInsert = change.kind === 'insert';
  const { table, columns, keyColumn } = isInsert ? change : change.scan;
  if (isInsert) facts.isUpsert ||= change.onConflict !== undefined;
  else facts.lockedScans.set(keyColumn.id, 'target');
  const namesIn = (scalar: Scalar): string[] => {
    const ids = columnsIn(scalar);
    const revision = isInsert ? change.onConflict?.update?.revision : change.scan.revisionColumn;
    // A test of `xmin` notices a change of any column.
    const isWholeRow = revision !== undefined && ids.has(revision.id);
    return table.columns
      .filter((_, i) => isWholeRow || ids.has(columns[i]?.id ?? keyColumn.id))
      .map(({ name }) => name);
  };
  const computed = new Set<string>();
  for (const step of stepsOfChange(change)) {
    for (const { ordinal, expr } of step.kind === 'update' ? step.set : []) {
      const name = table.columns[ordinal]?.name ?? '';
      facts.assigned.add(name);
      (namesIn(expr).includes(name) ? computed : facts.overwritten).add(name);
    }
  }
  for (const condition of conditionsOf(change)) {
    for (const name of namesIn(condition)) {
      facts.tested.add(name);
      if (!isLoose(condition)) facts.compared.add(name);
      if (!isLoose(condition) && !hasAlternatives(condition)) facts.pinned.add(name);
      if (computed.has(name) || facts.compared.has(name)) facts.rechecked.add(name);
    }
  }
}

function conditionsOf(change: Change): readonly Scalar[] {
  if (change.kind === 'insert') return conjunctsOf(change.onConflict?.update?.where);
  return relsIn(change.source)
    .filter(({ kind }) => kind === 'filter' || kind === 'join')
    .flatMap((part) => scalarsOf(part).flatMap((each) => conjunctsOf(each)));
}

/** Returns whether a test accepts several values, so that it can still hold after its column has changed. */
function hasAlternatives(condition: Scalar): boolean {
  const test = withoutCasts(condition);
  if (test.kind === 'binary') return test.operator.symbol !== '=';
  if (test.kind === 'is distinct') return !test.negated;
  return test.kind === 'or' || test.kind === 'in' || test.kind === 'quantified';
}

/** Tests such as `balance >= 10` and `balance <> 0` usually still hold after a concurrent change. */
function isLoose(condition: Scalar): boolean {
  const test = withoutCasts(condition);
  if (test.kind === 'is null') return test.negated;
  if (test.kind !== 'binary') return false;
  const { symbol, leftType } = test.operator;
  const isNumber = isIntegerType(leftType) || /^(numeric|float)/.test(leftType.name);
  return ['<', '<=', '>', '>='].includes(symbol) || (symbol === '<>' && isNumber);
}
