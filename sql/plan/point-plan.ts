/**
 * Point plans: the fast path for statements on a single row given by its key, which are most of what an application
 * sends. They run as plain function calls, without operators, batches or generators, and create a promise only when
 * they have to wait.
 *
 * A point plan must behave exactly like the operators: the same locks, reads, checks and errors, in the same order. A
 * statement has no point plan if it has a subquery, a function that may wait (`nextval`) or RETURNING, or if it updates
 * the primary key or an index entry.
 */
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import { thenMaybe } from '../../src/base/maybe-promise.ts';
import type { Key } from '../../src/base/span.ts';
import type { LockTarget } from '../algebra/rel.ts';
import { internalError } from '../errors/sql-error.ts';
import { decodeRow, lockFailure } from '../exec/operators/scan-operators.ts';
import type { ScanSpec } from '../exec/operators/scan-operators.ts';
import type { TableWriter } from '../exec/table-writer.ts';
import type { Datum, Row } from '../types/datum.ts';
import type { CompiledAccess } from './compile-access.ts';
import type { ConflictWork, InsertWork, TargetSlots, UpdateWork } from './change-rows.ts';
import { assigned } from './change-rows.ts';
import type { Compiled, Frame } from '../compile/frame.ts';
import { NO_ROW, lockOptionsOf, txnOf } from '../compile/frame.ts';
import { evaluatedOrOffloaded } from '../exec/evaluation-wait.ts';
import type { ScanFilters } from './filters/scan-filter.ts';

/** Produces the single row, or undefined if there is none. Read and evaluation errors are passed on to the caller. */
export type PointSource = (frame: Frame) => MaybePromise<Datum[] | undefined>;

/** Runs a single-row change and returns the number of changed rows: 0 or 1. */
export type PointProgram = (frame: Frame) => MaybePromise<number>;

export interface PointScan {
  /** Yields at most one key of the clustered index. */
  readonly access: CompiledAccess;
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
          : txn.get(key, fence, filters.ofColumns());
      return thenMaybe(value, (found) => rowOf(key, found, frame));
    };
  }
  const fail = (error: unknown): never => {
    throw lockFailure(error, table);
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
  fail: (error: unknown) => never,
): ReturnType<ReturnType<typeof txnOf>['lock']> {
  try {
    const locked = txnOf(frame).lock([key], codec.fence, lockOptionsOf(lock, frame));
    return locked instanceof Promise ? locked.catch(fail) : locked;
  } catch (error) {
    return fail(error);
  }
}

function keyOf(access: CompiledAccess, frame: Frame): Key | undefined {
  frame.execution.signal.throwIfAborted();
  const found = access(frame);
  if (found.kind === 'points' && found.keys.length <= 1) return found.keys[0];
  throw internalError('a point lookup has an access path that is not a list of keys');
}

export function pointProject(source: PointSource, items: readonly Compiled[]): PointSource {
  const project = (row: Row, frame: Frame): Datum[] => {
    const out: Datum[] = [];
    for (const item of items) out.push(item(row, frame));
    return out;
  };
  return (frame) =>
    thenMaybe(source(frame), (row) => row && evaluatedOrOffloaded(project, row, frame));
}

export function pointValues(values: readonly Compiled[]): PointSource {
  const evaluate = (row: Row, frame: Frame): Datum[] => values.map((value) => value(row, frame));
  return (frame) => evaluatedOrOffloaded(evaluate, NO_ROW, frame);
}

type WriterOf = (frame: Frame) => TableWriter;

/** Builds a single-row UPDATE. The update must not change the primary key or any index entry. */
export function pointUpdate(
  source: PointSource,
  { target, set }: UpdateWork,
  writerOf: WriterOf,
): PointProgram {
  const assign = (row: Row, frame: Frame): Row => assigned(tableRow(row, target), set, row, frame);
  return (frame) =>
    thenMaybe(source(frame), (row) => {
      if (row === undefined) return 0;
      const writer = writerOf(frame);
      return thenMaybe(evaluatedOrOffloaded(assign, row, frame), (after) =>
        thenMaybe(writer.replace(row[target.key] as Key, writer.completed(after)), one),
      );
    });
}

export function pointDelete(
  source: PointSource,
  target: TargetSlots,
  writerOf: WriterOf,
): PointProgram {
  return (frame) =>
    thenMaybe(source(frame), (row) => {
      if (row === undefined) return 0;
      const key = row[target.key] as Key;
      return thenMaybe(writerOf(frame).remove(key, tableRow(row, target)), one);
    });
}

export function pointInsert(
  source: PointSource,
  { values }: InsertWork,
  writerOf: WriterOf,
): PointProgram {
  return (frame) =>
    thenMaybe(source(frame), (given) => {
      if (given === undefined) return 0;
      const writer = writerOf(frame);
      return thenMaybe(writer.insertOne(writer.completed(valuesOf(values, given, frame))), one);
    });
}

/**
 * Builds a single-row INSERT ... ON CONFLICT. The primary key must be the only possible conflict, and the update must
 * not change it.
 */
export function pointUpsert(
  source: PointSource,
  { values }: InsertWork,
  { update }: ConflictWork,
  writerOf: WriterOf,
): PointProgram {
  return (frame) =>
    thenMaybe(source(frame), (given) => {
      if (given === undefined) return 0;
      const writer = writerOf(frame);
      const row = writer.completed(valuesOf(values, given, frame));
      return thenMaybe(writer.insertUnless(row), (there) => {
        if (there === undefined) return 1;
        if (update === undefined) return 0;
        const before = writer.codec.readRow(there);
        const both = [...before, ...row];
        const { where } = update;
        if (where !== undefined && where(both, frame) !== true) return 0;
        const assign = (): Row => assigned(before, update.set, both, frame);
        return thenMaybe(evaluatedOrOffloaded(assign, both, frame), (after) =>
          thenMaybe(writer.replace(there.key, writer.completed(after)), one),
        );
      });
    });
}

function valuesOf(values: InsertWork['values'], given: Row, frame: Frame): Datum[] {
  const row: Datum[] = [];
  for (const value of values) {
    row.push(value === undefined ? frame.execution.kv.uniqueInt() : value(given, frame));
  }
  return row;
}

const one = (): number => 1;

function tableRow(row: Row, { columns }: TargetSlots): Datum[] {
  const out: Datum[] = [];
  for (const slot of columns) out.push(row[slot] ?? null);
  return out;
}
