/**
 * Builds locking reads (FOR UPDATE and related clauses). With SKIP LOCKED, a row that changed after it was read is
 * rechecked when it is locked. Rechecking is possible for tables and their inner joins. Subqueries and routines are not
 * evaluated again: their result stays valid while their input columns are unchanged. In all other cases a changed row
 * restarts the statement.
 */
import { CandidateReads } from '../../../base/kv/candidate-reads.ts';
import { excludes } from '../../../base/kv/lock-strength.ts';
import type { Key } from '../../../base/span.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import type { LockRel, LockTarget, Rel, ScanRel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import { columnsIn, freeColumns, mayWait, relsIn } from '../../algebra/walk.ts';
import { assert, must } from '../../../base/assert.ts';
import { and } from '../../binder/expressions/predicates.ts';
import { KeepLocksOperator, LockOperator } from '../../exec/operators/lock-operators.ts';
import type {
  Contention,
  SkipLockedTarget,
  SkipOptions,
} from '../../exec/operators/skip-locked-operator.ts';
import { SkipLockedOperator } from '../../exec/operators/skip-locked-operator.ts';
import { codecsOf, decodeInParentLayout } from '../../exec/tables/partition-routes.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { split } from '../../optimize/push-filters.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { Frame } from '../frame.ts';
import { lockOptionsOf, lockerOf, txnOf } from '../frame.ts';
import type { PlanNode } from '../plan-node.ts';
import type { RowGoal } from '../row-goal.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { predicateIn } from '../../compile/row-env.ts';
import { isIdentical } from '../../types/identity.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import type { IsUnread } from '../unread-columns.ts';
import { ordinalsIn } from '../../catalog/partitions/inheritance-tree.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * Returns the storage ids of the tables that the parts with NOWAIT or SKIP LOCKED read, or undefined if the statement
 * has neither.
 */
export function noWaitTableIdsOf(rel: Rel): readonly number[] | undefined {
  const locks = relsIn(rel).filter((part): part is LockRel => {
    return (
      part.kind === 'lock' && part.targets.some((each) => each.isSkipping || each.wait === 'nowait')
    );
  });
  if (locks.length === 0) return undefined;
  return scannedTables(locks.flatMap((lock) => relsIn(lock)));
}

function scannedTables(parts: readonly Rel[]): number[] {
  return parts.flatMap((part) => (part.kind === 'scan' ? [storageIdOf(part.table)] : []));
}

export function isSkipping({ targets }: LockRel): boolean {
  return targets.some((target) => target.isSkipping);
}

/** Checks whether a lock may skip rows that a SKIP LOCKED below it has taken. That one must not stop at the limit. */
export function skipsTakenRows({ input, targets }: LockRel): boolean {
  const below = relsIn(input).flatMap((part) => (part.kind === 'lock' ? part.targets : []));
  const isHeld = ({ keyColumn, strength }: LockTarget): boolean =>
    below.some((each) => each.keyColumn.id === keyColumn.id && each.strength === strength);
  return (
    below.some((each) => each.isSkipping) &&
    targets.some((each) => each.isSkipping && !isHeld(each))
  );
}

export function addLockColumns(rel: LockRel, columns: Set<ColumnId>): void {
  for (const { keyColumn } of rel.targets) columns.add(keyColumn.id);
  if (!isSkipping(rel)) return;
  if (rel.input.kind === 'sort') for (const { expr } of rel.input.keys) columnsIn(expr, columns);
  const { again = [], given = [] } = conditionsOf(rel.input) ?? {};
  for (const condition of again) columnsIn(condition, columns);
  for (const id of [...given, ...keyColumnsOf(rel)]) columns.add(id);
}

/** Returns the key columns that together identify an input row, or none if changed rows cannot be rechecked. */
function keyColumnsOf(rel: LockRel): ColumnId[] {
  if (conditionsOf(rel.input) === undefined) return [];
  const output = outputIds(rel.input);
  return scansOf(rel).flatMap(({ keyColumn: { id } }) => (output.has(id) ? id : []));
}

/** Candidates that SKIP LOCKED reads beyond those that it wants, even if it has recently skipped none. */
const SPARE_CANDIDATES = threshold('build-lock.SPARE_CANDIDATES', 2, 0);

/** Returns the goal for the input of a lock that may skip rows. The input has to supply those too. */
export function candidatesGoal(
  goal: RowGoal | undefined,
  contention: Contention,
): RowGoal | undefined {
  if (goal === undefined) return undefined;
  const at = (frame: Frame): number =>
    goal.at(frame) + SPARE_CANDIDATES.value + Math.round(1.5 * contention.skipped);
  return { rows: goal.rows + SPARE_CANDIDATES.value, at, isExact: false };
}

type Skipping = Pick<SkipOptions, 'contention' | 'hasCutoff'> & { readonly isUnread: IsUnread };

/** Builds the Lock Rows node. `limitOf` returns how many rows the statement will consume. */
export function buildLock(
  rel: LockRel,
  input: PlanNode,
  env: RowEnv,
  limitOf: (frame: Frame) => number,
  skipping: Skipping,
): PlanNode {
  const open = isSkipping(rel)
    ? openSkipping(rel, input, env, limitOf, skipping)
    : openWaiting(rel, input, env, limitOf);
  return {
    columns: input.columns,
    rows: input.rows,
    isOrdered: input.isOrdered,
    primaryScan: isSkipping(rel) ? undefined : input.primaryScan,
    title: 'Lock Rows',
    details: [],
    children: [input],
    open,
  };
}

/** Completes a node that locks rows by key before it tests them. */
export function keepingLocks(node: PlanNode, target: LockRel['targets'][number]): PlanNode {
  const slot = node.columns.indexOf(target.keyColumn.id);
  assert(slot >= 0, 'a locking lookup returns the keys of its rows');
  const codecAt = codecsOf(target);
  return {
    ...node,
    open: (frame) => {
      const lock = lockOptionsOf(target, frame);
      return new KeepLocksOperator(node.open(frame), { slot, codecAt, lock }, lockerOf(frame));
    },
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
      slots.map(({ target, codecAt, slot }) => ({
        codecAt,
        slot,
        lock: lockOptionsOf(target, frame),
      })),
      {
        txn: lockerOf(frame),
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
  { contention, hasCutoff, isUnread }: Skipping,
): PlanNode['open'] {
  // A lock returns no commit timestamp, so a changed row whose revision is used cannot be rechecked.
  const hasRevision = scansOf(rel).some(({ revisionColumn }) => {
    return revisionColumn !== undefined && input.columns.includes(revisionColumn.id);
  });
  const conditions = hasRevision ? undefined : conditionsOf(rel.input);
  const { again = [], given = [] } = conditions ?? {};
  const condition = again.length === 0 ? undefined : env.compile(and(again));
  const givenSlots = given.flatMap((id) => env.slotOf(id) ?? []);
  const slots = rel.targets.map((target) => skipSlot(rel, target, env, isUnread));
  const skipping = rel.targets.filter((target) => target.isSkipping);
  const keyColumns = skipping.map(({ keyColumn }) => keyColumn.id);
  const isExclusive = skipping.every(({ strength }) => excludes(strength, 'share'));
  const keySlots = keyColumnsOf(rel).map((id) => must(env.slotOf(id)));
  return (frame) => {
    const targets = slots.map(({ target, slot, columns, codecAt, fenceOf }): SkipLockedTarget => ({
      slot,
      codecAt,
      fenceOf,
      strength: target.strength,
      lock: target.isSkipping ? undefined : lockOptionsOf(target, frame),
      refresh: conditions && refreshIn({ target, columns, slot }, { condition, givenSlots }, frame),
    }));
    // Targets whose locks may wait come last, so that they are locked only for rows that will be returned.
    targets.sort((a, b) => Number(a.lock !== undefined) - Number(b.lock !== undefined));
    const isStrict = frame.execution.hasStrictClaims === true;
    const reads = new CandidateReads(isStrict);
    const candidates = input.open({ ...frame, skipping: { keyColumns, reads } });
    return new SkipLockedOperator(candidates, targets, {
      txn: txnOf(frame),
      written: frame.execution.together?.written,
      reads,
      mayBeClaim: isExclusive && !isStrict,
      hasCutoff,
      contention,
      keySlots,
      limit: () => limitOf(frame),
    });
  };
}

interface SkipSlot extends Pick<SkipLockedTarget, 'slot' | 'codecAt' | 'fenceOf'> {
  readonly target: LockTarget;
  /** The position of each table column in the input rows, as [ordinal, slot]. */
  readonly columns: readonly (readonly [number, number])[];
}

function skipSlot(rel: LockRel, target: LockTarget, env: RowEnv, isUnread: IsUnread): SkipSlot {
  const scan = must(scansOf(rel).find((each) => each.keyColumn.id === target.keyColumn.id));
  const columns = scan.columns.flatMap((column, ordinal) => {
    const slot = env.slotOf(column.id);
    return slot === undefined ? [] : [[ordinal, slot] as const];
  });
  const read = columns.flatMap(([ordinal]) =>
    isUnread(must(scan.columns[ordinal]).id) ? [] : ordinal,
  );
  const fence = codecOf(scan.table).fenceFor(read);
  return {
    target,
    columns,
    fenceOf: (codec) => {
      if (codec.table === scan.table) return fence;
      const ordinals = ordinalsIn(codec.table, scan.table);
      return codec.fenceFor(read.map((ordinal) => must(ordinals[ordinal])).filter((i) => i >= 0));
    },
    codecAt: codecsOf(target),
    slot: must(env.slotOf(target.keyColumn.id)),
  };
}

function refreshIn(
  { target, columns, slot }: Omit<SkipSlot, 'codecAt' | 'fenceOf'>,
  { condition, givenSlots }: { condition: Compiled | undefined; givenSlots: readonly number[] },
  frame: Frame,
): SkipLockedTarget['refresh'] {
  const predicate = condition === undefined ? undefined : predicateIn(condition, frame);
  return (row, value) => {
    const stored = decodeInParentLayout(target, { key: row[slot] as Key, value });
    const fresh = [...row];
    for (const [ordinal, at] of columns) fresh[at] = stored[ordinal] ?? null;
    if (predicate !== undefined && !predicate(fresh)) return 'gone';
    return givenSlots.every((at) => isIdentical(fresh[at] ?? null, row[at] ?? null))
      ? fresh
      : 'unknown';
  };
}

function scansOf(rel: Rel): ScanRel[] {
  return relsIn(rel).filter((each) => each.kind === 'scan');
}

interface Conditions {
  /** Conditions that can be evaluated again from the row alone. */
  readonly again: readonly Scalar[];
  /** Input columns of the conditions that cannot be evaluated again. */
  readonly given: readonly ColumnId[];
}

/**
 * Collects the conditions for rechecking a changed row. Returns undefined if the relation does not allow rechecking.
 */
function conditionsOf(rel: Rel): Conditions | undefined {
  switch (rel.kind) {
    case 'scan':
      // Row security policies may hide the new version of the row, and no condition may be evaluated on a hidden row.
      return rel.guard === undefined ? { again: [], given: [] } : undefined;
    case 'sort': {
      // A row whose sort keys have changed may no longer be among the first.
      const given = rel.keys.flatMap(({ expr }) => [...columnsIn(expr)]);
      return together(conditionsOf(rel.input), { again: [], given });
    }
    case 'filter':
      return together(conditionsOf(rel.input), conditionsIn(rel.condition));
    case 'join': {
      const left = conditionsOf(rel.left);
      if (rel.joinKind === 'inner') {
        return together(together(left, conditionsOf(rel.right)), conditionsIn(rel.condition));
      }
      if (rel.joinKind !== 'semi' && rel.joinKind !== 'anti') return undefined;
      const used = new Set(freeColumns(rel.right));
      if (rel.condition !== undefined) columnsIn(rel.condition, used);
      const given = [...outputIds(rel.left)].filter((id) => used.has(id));
      return together(left, { again: [], given });
    }
    default:
      return undefined;
  }
}

function conditionsIn(condition: Scalar | undefined): Conditions {
  const { yes: waiting, no: again } = split(conjunctsOf(condition), mayWait);
  return { again, given: waiting.flatMap((each) => [...columnsIn(each)]) };
}

function together(a: Conditions | undefined, b: Conditions | undefined): Conditions | undefined {
  return a && b && { again: [...a.again, ...b.again], given: [...a.given, ...b.given] };
}
