/** Counts a scan each time that its keys or spans are computed, which every route to a table's rows does once. */
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { Probe } from '../../exec/indexes/skip-scan.ts';
import type { Frame } from '../frame.ts';
import type { CompiledAccess } from './compile-access.ts';
import { compileAccess } from './compile-access.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import type { CompileEnv } from '../../compile/compile-scalar.ts';
import type { AccessPath } from '../../optimize/access-path.ts';
import { isBounded } from '../../optimize/access-path.ts';

/** A read of the whole primary index is a sequential scan, unless it is read `isForOrder`. */
function isSequential(table: TableDescriptor, path: AccessPath, isForOrder: boolean): boolean {
  return path.isPrimary && !isBounded(path) && !(isForOrder && table.hasPrimaryKey);
}

/** Returns the function that counts the rows that a scan has read. */
export function readCounter(
  table: TableDescriptor,
  path: AccessPath,
  isForOrder = false,
): (frame: Frame, rows: number) => void {
  if (isSystemRelation(table)) return () => undefined;
  const how = isSequential(table, path, isForOrder) ? 'scan' : 'fetch';
  return ({ execution }, rows) => execution.related.countReads(table.id, how, rows);
}

export function compileCountedAccess(
  table: TableDescriptor,
  path: AccessPath,
  env: CompileEnv,
  isForOrder = false,
): CompiledAccess<Frame> {
  const access = compileAccess(table, path, env);
  const oid = isSequential(table, path, isForOrder) ? table.id : path.index.oid;
  if (oid === undefined || isSystemRelation(table)) return access;
  const counted =
    <Result>(compute: (frame: Frame, probe?: Probe) => Result) =>
    (frame: Frame, probe?: Probe): Result => {
      // Count afterwards, because a computation that has to wait throws and is repeated.
      const result = compute(frame, probe);
      frame.execution.related.countScans(table, oid, 1);
      return result;
    };
  const { yielding } = access;
  return yielding
    ? Object.assign(counted(access), { yielding: counted(yielding) })
    : counted(access);
}
