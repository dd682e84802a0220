/**
 * Point plans: the fast path for statements on a single row given by its key, which are most of what an application
 * sends. They run as plain function calls, without operators, batches or generators, and create a promise only when
 * they have to wait.
 *
 * A point plan must behave exactly like the operators: the same locks, reads, checks and errors, in the same order. A
 * statement has no point plan if it has a subquery or a function that may wait (`nextval`), or if it updates the
 * primary key or an index entry. An INSERT has fewer restrictions (point-insert.ts).
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { run, wait } from '../../../base/steps.ts';
import type { Key } from '../../../base/span.ts';
import type { Change } from '../../algebra/change.ts';
import type { LockTarget } from '../../algebra/rel.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import { internalError } from '../../errors/sql-error.ts';
import { decodeRow, lockFailure } from '../../exec/operators/scan-operators.ts';
import type { ScanSpec } from '../../exec/operators/scan-operators.ts';
import type { TableWriter } from '../../exec/tables/table-writer.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { CompiledAccess } from '../scans/compile-access.ts';
import type {
  ConflictWork,
  DeleteWork,
  InsertWork,
  TargetSlots,
  UpdateWork,
} from '../changes/change-rows.ts';
import { assigned, replaced } from '../changes/change-rows.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { Frame } from '../frame.ts';
import { NO_ROW } from '../../compile/frame.ts';
import { lockOptionsOf, pointFrame, txnOf } from '../frame.ts';
import { evaluatedOrOffloaded, evaluating } from '../../exec/evaluation-wait.ts';
import type { PointTriggers } from './point-triggers.ts';
import { readRevision } from '../row-revision.ts';
import type { PlannedProgram } from '../statement-planner.ts';
import type { ScanFilters } from '../filters/scan-filter.ts';
import type { KvRow, LockedRow } from '../../../base/kv/kv-client.ts';
import { keysToLockAfter } from '../../exec/operators/failed-locks.ts';

/** Produces the single row, or undefined if there is none. Read and evaluation errors are passed on to the caller. */
export type PointSource = (frame: Frame) => MaybePromise<Datum[] | undefined>;

/**
 * Runs a single-row change. Returns undefined if no row was changed, and otherwise the RETURNING row, which is empty
 * without that clause.
 */
type PointProgram = (frame: Frame) => MaybePromise<Row | undefined>;

export function plannedProgram(
  program: PointProgram,
  table: TableDescriptor,
  kind: Change['kind'],
  firesTriggers = false,
): PlannedProgram {
  return {
    kind: 'program',
    table: codecOf(table).fence,
    mayLeave: table.rowSecurity === undefined,
    firesTriggers,
    run: (execution) => program(pointFrame(execution)),
    tag: commandTagOf(kind),
  };
}

/** Returns a function that gives the command tag for zero or one changed row. */
export function commandTagOf(kind: Change['kind']): (count: number) => string {
  const word = commandTagPrefix(kind);
  const [none, single] = [`${word} 0`, `${word} 1`];
  return (count) => (count === 0 ? none : single);
}

export function commandTagPrefix(kind: Change['kind']): string {
  return kind === 'insert' ? 'INSERT 0' : kind.toUpperCase();
}

export interface PointScan {
  /** Yields at most one key of the clustered index. */
  readonly access: CompiledAccess<Frame>;
  readonly predicate: Compiled | undefined;
  readonly spec: ScanSpec;
  readonly filters: ScanFilters;
  /** If set, the row is locked before it is read. */
  readonly lock: LockTarget | undefined;
}

export function pointScan({ access, predicate, spec, filters, lock }: PointScan): PointSource {
  const { fence, table } = spec.codec;
  const rowOf = (
    key: Key,
    value: Uint8Array | undefined,
    frame: Frame,
  ): ReturnType<PointSource> => {
    if (value === undefined) return undefined;
    const { tally } = frame.execution;
    if (tally !== undefined) tally.rows++;
    const row = decodeRow(spec, { key, value });
    if (predicate === undefined) return row;
    const passes = evaluatedOrOffloaded(predicate, row, frame);
    return thenMaybe(passes, (result) => (result === true ? row : undefined));
  };
  if (lock === undefined) {
    return (frame) => {
      const key = keyOf(access, frame);
      if (key === undefined) return undefined;
      const { txn, kv, signal } = frame.execution;
      const value =
        txn === undefined
          ? kv.latestGet(key, fence, signal)
          : txn.get(key, fence, filters.ofColumns(frame));
      return thenMaybe(value, (found) => rowOf(key, found, frame));
    };
  }
  const fail = (error: unknown, key: Key, frame: Frame): MaybePromise<LockedRow[]> => {
    const matches =
      predicate && ((row: KvRow): boolean => predicate(decodeRow(spec, row), frame) === true);
    const lookup = { txn: txnOf(frame), fence, keys: [key], matches };
    return thenMaybe(run(keysToLockAfter(lockFailure(error, table), lookup)), () => []);
  };
  return (frame) => {
    const key = keyOf(access, frame);
    if (key === undefined) return undefined;
    const locked = lockOne(frame, key, spec, lock, fail);
    return thenMaybe(locked, ([row]) => rowOf(key, row?.value, frame));
  };
}

function lockOne(
  frame: Frame,
  key: Key,
  { codec }: ScanSpec,
  lock: LockTarget,
  fail: (error: unknown, key: Key, frame: Frame) => MaybePromise<LockedRow[]>,
): MaybePromise<LockedRow[]> {
  try {
    const locked = txnOf(frame).lock([key], codec.fence, lockOptionsOf(lock, frame));
    return locked instanceof Promise
      ? locked.catch((error: unknown) => fail(error, key, frame))
      : locked;
  } catch (error) {
    return fail(error, key, frame);
  }
}

function keyOf(access: CompiledAccess<Frame>, frame: Frame): Key | undefined {
  frame.execution.signal.throwIfAborted();
  const found = access(frame);
  if (found.kind === 'points' && found.keys.length <= 1) return found.keys[0];
  throw internalError('a point lookup has an access path that is not a list of keys');
}

export function pointProject(source: PointSource, items: readonly Compiled[]): PointSource {
  const project = projectionOf(items);
  return (frame) => thenMaybe(source(frame), (row) => row && project(row, frame));
}

function projectionOf(
  items: readonly Compiled[],
): (row: Row, frame: Frame) => MaybePromise<Datum[]> {
  const project = (row: Row, frame: Frame): Datum[] => {
    const out: Datum[] = [];
    for (const item of items) out.push(item(row, frame));
    return out;
  };
  return (row, frame) => evaluatedOrOffloaded(project, row, frame);
}

/** Applies LIMIT and OFFSET. A row that OFFSET skips is still read and locked. */
export function pointLimit(
  source: PointSource,
  countsOf: (frame: Frame) => { readonly limit: number; readonly offset: number },
): PointSource {
  return (frame) => {
    const { limit, offset } = countsOf(frame);
    if (limit === 0) return undefined;
    return offset === 0 ? source(frame) : thenMaybe(source(frame), () => undefined);
  };
}

export function pointValues(values: readonly Compiled[]): PointSource {
  const evaluate = (row: Row, frame: Frame): Datum[] => values.map((value) => value(row, frame));
  return (frame) => evaluatedOrOffloaded(evaluate, NO_ROW, frame);
}

type WriterOf = (frame: Frame) => TableWriter;

/** Waits for the write of `row`, and then evaluates RETURNING. */
type Returning = (written: MaybePromise<void>, row: Row, frame: Frame) => MaybePromise<Row>;

export function returningOf(items: readonly Compiled[] | undefined): Returning {
  if (items === undefined) return (written) => thenMaybe(written, noColumns);
  const project = projectionOf(items);
  return (written, row, frame) => thenMaybe(written, () => project(row, frame));
}

/** Builds a single-row UPDATE. The update must not change the primary key or any index entry. */
export function pointUpdate(
  source: PointSource,
  { target, set, returning }: UpdateWork,
  writerOf: WriterOf,
  triggers: PointTriggers | undefined,
): PointProgram {
  const assign = (row: Row, frame: Frame): Row => assigned(tableRow(row, target), set, row, frame);
  const returned = returningOf(returning);
  return (frame) =>
    thenMaybe(source(frame), (row) => {
      if (row === undefined) return undefined;
      const writer = writerOf(frame);
      const approved = thenMaybe(evaluatedOrOffloaded(assign, row, frame), (given) =>
        triggers === undefined
          ? writer.completed(given)
          : triggers(tableRow(row, target), given, frame),
      );
      return thenMaybe(approved, (after) => {
        if (after === undefined) return undefined;
        const seen = returning === undefined ? row : replaced(row, target, after);
        return returned(writer.replace(row[target.key] as Key, after), seen, frame);
      });
    });
}

export function pointDelete(
  source: PointSource,
  { target, returning }: DeleteWork,
  writerOf: WriterOf,
): PointProgram {
  const returned = returningOf(returning);
  return (frame) =>
    thenMaybe(source(frame), (row) => {
      if (row === undefined) return undefined;
      const key = row[target.key] as Key;
      return returned(writerOf(frame).remove(key, tableRow(row, target)), row, frame);
    });
}

/** Computes the row of a single-row INSERT, and passes it to `Execution.hold`. Its values may wait for a sequence. */
export type BufferedInsert = (frame: Frame) => Steps<number>;

export function bufferedInsert(
  source: PointSource,
  work: InsertWork,
  writerOf: WriterOf,
): BufferedInsert {
  return (frame) => bufferRow(source, work, writerOf(frame), frame);
}

function* bufferRow(
  source: PointSource,
  { values }: InsertWork,
  writer: TableWriter,
  frame: Frame,
): Steps<number> {
  const given = yield* wait(source(frame));
  if (given === undefined) return 0;
  const row = yield* evaluating(() => valuesOf(values, given, frame));
  const { hold, related } = frame.execution;
  must(hold)(writer, [writer.completed(row)]);
  related.countChanges(writer.table.id, 1);
  return 1;
}

/**
 * Builds a single-row INSERT ... ON CONFLICT. The primary key must be the only possible conflict, and the update must
 * not change it.
 */
export function pointUpsert(
  source: PointSource,
  { values, returning }: InsertWork,
  { update }: ConflictWork,
  writerOf: WriterOf,
): PointProgram {
  const returned = returningOf(returning);
  return (frame) =>
    thenMaybe(source(frame), (given) => {
      if (given === undefined) return undefined;
      const writer = writerOf(frame);
      const row = writer.completed(valuesOf(values, given, frame));
      return thenMaybe(writer.insertUnless(row), (there) => {
        if (there === undefined) return returned(undefined, row, frame);
        if (update === undefined) return undefined;
        const before = writer.codec.readRow(there);
        const both = [...before, ...row];
        const change = (): MaybePromise<Row | undefined> => {
          const { where } = update;
          if (where !== undefined && where(both, frame) !== true) return undefined;
          const assign = (): Row => assigned(before, update.set, both, frame);
          return thenMaybe(evaluatedOrOffloaded(assign, both, frame), (changed) => {
            const after = writer.completed(changed);
            return returned(writer.replace(there.key, after), after, frame);
          });
        };
        if (!update.readsRevision) return change();
        return thenMaybe(readRevision(frame, there.key, writer.codec.fence), (revision) => {
          both.push(revision);
          return change();
        });
      });
    });
}

export function valuesOf(values: InsertWork['values'], given: Row, frame: Frame): Datum[] {
  const row: Datum[] = [];
  for (const value of values) {
    row.push(value === undefined ? frame.execution.kv.uniqueInt() : value(given, frame));
  }
  return row;
}

const noColumns = (): Row => NO_ROW;

function tableRow(row: Row, { columns }: TargetSlots): Datum[] {
  const out: Datum[] = [];
  for (const slot of columns) out.push(row[slot] ?? null);
  return out;
}
