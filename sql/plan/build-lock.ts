/**
 * Locking reads. With SKIP LOCKED a row that has changed since it was read is looked at again when it is locked; that can
 * be done where the conditions are about the rows alone: of tables and their inner joins, without subqueries. Else such a
 * row begins the statement again.
 */
import type { Key } from '../../src/base/span.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import type { LockRel, LockTarget, Rel, ScanRel } from '../algebra/rel.ts';
import { columnsIn, mayWait, relsIn } from '../algebra/walk.ts';
import { must } from '../../src/base/assert.ts';
import { and } from '../binder/predicates.ts';
import { LockOperator } from '../exec/operators/scan-operators.ts';
import type { FreeSlot } from '../exec/operators/skip-locked-operator.ts';
import { SkipLockedOperator } from '../exec/operators/skip-locked-operator.ts';
import { codecsOf, rowInFamily } from '../exec/partition-routes.ts';
import { isParent, tablesOf } from '../catalog/family-tree.ts';
import { conjunctsOf } from '../optimize/conditions.ts';
import type { Row } from '../types/datum.ts';
import type { Compiled, Frame } from '../compile/frame.ts';
import { lockOptionsOf, txnOf } from '../compile/frame.ts';
import type { PlanNode } from './plan-node.ts';
import type { RowEnv } from '../compile/row-env.ts';
import { predicateIn } from '../compile/row-env.ts';

export function isSkipping({ targets }: LockRel): boolean {
  return targets.some((target) => target.isSkipping);
}

/** Adds the columns that locking needs of its input. */
export function addLockColumns(rel: LockRel, columns: Set<ColumnId>): void {
  for (const { keyColumn } of rel.targets) columns.add(keyColumn.id);
  if (!isSkipping(rel)) return;
  for (const condition of conditionsOf(rel.input) ?? []) columnsIn(condition, columns);
}

/** `limitOf`: how many rows will be taken. */
export function buildLock(
  rel: LockRel,
  input: PlanNode,
  env: RowEnv,
  limitOf: (frame: Frame) => number,
): PlanNode {
  const open = isSkipping(rel)
    ? openSkipping(rel, input, env, limitOf)
    : openWaiting(rel, input, env, limitOf);
  return {
    columns: input.columns,
    rows: input.rows,
    isOrdered: input.isOrdered,
    title: 'Lock Rows',
    details: [],
    children: [input],
    open,
  };
}

function openWaiting(
  { targets }: LockRel,
  input: PlanNode,
  env: RowEnv,
  limitOf: (frame: Frame) => number,
): PlanNode['open'] {
  const slots = targets.map((target) => ({
    target,
    codecAt: codecsOf(target),
    slot: must(env.slotOf(target.keyColumn.id)),
  }));
  return (frame) =>
    new LockOperator(
      input.open(frame),
      slots.map(({ target, ...slot }) => ({ ...slot, lock: lockOptionsOf(target, frame) })),
      {
        txn: txnOf(frame),
        written: frame.execution.together?.written,
        limit: () => limitOf(frame),
      },
    );
}

function openSkipping(
  rel: LockRel,
  input: PlanNode,
  env: RowEnv,
  limitOf: (frame: Frame) => number,
): PlanNode['open'] {
  const conditions = conditionsOf(rel.input);
  const condition =
    conditions === undefined || conditions.length === 0 ? undefined : env.compile(and(conditions));
  const canLookAgain = conditions !== undefined;
  const slots = rel.targets.map((target) => skipSlot(rel, target, env));
  const proposed = tablesProposed(rel);
  return (frame) => {
    const targets = slots.map(({ target, slot, columns, codecAt }): FreeSlot => ({
      slot,
      codecAt,
      strength: target.strength,
      lock: target.isSkipping ? undefined : lockOptionsOf(target, frame),
      refresh: canLookAgain ? refreshIn({ target, columns, slot }, condition, frame) : undefined,
    }));
    // Those that are waited for come last: they are locked for rows that will be given.
    targets.sort((a, b) => Number(a.lock !== undefined) - Number(b.lock !== undefined));
    return new SkipLockedOperator(input.open(frame), targets, {
      txn: txnOf(frame),
      proposed,
      limit: () => limitOf(frame),
    });
  };
}

interface SkipSlot extends Pick<FreeSlot, 'slot' | 'codecAt'> {
  readonly target: LockTarget;
  /** Where the table's columns stand in the rows: [ordinal, slot]. */
  readonly columns: readonly (readonly [number, number])[];
}

function skipSlot(rel: LockRel, target: LockTarget, env: RowEnv): SkipSlot {
  const scan = must(scansOf(rel).find((each) => each.keyColumn.id === target.keyColumn.id));
  const columns = scan.columns.flatMap((column, ordinal) => {
    const slot = env.slotOf(column.id);
    return slot === undefined ? [] : [[ordinal, slot] as const];
  });
  return {
    target,
    columns,
    codecAt: codecsOf(target),
    slot: must(env.slotOf(target.keyColumn.id)),
  };
}

function refreshIn(
  { target, columns, slot }: Omit<SkipSlot, 'codecAt'>,
  condition: Compiled | undefined,
  frame: Frame,
): (row: Row, value: Uint8Array) => Row | undefined {
  const predicate = condition === undefined ? undefined : predicateIn(condition, frame);
  return (row, value) => {
    const stored = rowInFamily(target, { key: row[slot] as Key, value });
    const fresh = [...row];
    for (const [ordinal, at] of columns) fresh[at] = stored[ordinal] ?? null;
    return predicate === undefined || predicate(fresh) ? fresh : undefined;
  };
}

function scansOf(rel: Rel): ScanRel[] {
  return relsIn(rel).filter((each) => each.kind === 'scan');
}

/** Every scan of them is there to be locked. */
function tablesProposed(rel: LockRel): number[] {
  const locked = new Set<ColumnId>();
  for (const { isSkipping: skips, keyColumn } of rel.targets) if (skips) locked.add(keyColumn.id);
  const others = new Set<number>();
  const proposed = new Set<number>();
  for (const scan of scansOf(rel)) {
    for (const table of tablesOf(scan)) {
      // What is read of a parent says who its children are.
      (locked.has(scan.keyColumn.id) && !isParent(table) ? proposed : others).add(table.id);
    }
  }
  return [...proposed].filter((id) => !others.has(id));
}

/** What rows have to fulfil, if that can be asked of a row alone. */
function conditionsOf(rel: Rel): readonly Scalar[] | undefined {
  switch (rel.kind) {
    case 'scan':
      // NB: of a row that policies do not show any more nothing else may be asked.
      return rel.guard === undefined ? [] : undefined;
    case 'sort':
      return conditionsOf(rel.input);
    case 'filter':
      return withConditions(rel.condition, conditionsOf(rel.input));
    case 'join': {
      if (rel.joinKind !== 'inner') return undefined;
      const left = conditionsOf(rel.left);
      const right = conditionsOf(rel.right);
      if (left === undefined || right === undefined) return undefined;
      return withConditions(rel.condition, [...left, ...right]);
    }
    default:
      return undefined;
  }
}

function withConditions(
  condition: Scalar | undefined,
  below: readonly Scalar[] | undefined,
): readonly Scalar[] | undefined {
  const conjuncts = conjunctsOf(condition);
  return below === undefined || conjuncts.some(mayWait) ? undefined : [...below, ...conjuncts];
}
