/**
 * Finds the scans whose rows a view or a statement *exposes*: every row that passes the scan's own conditions goes into
 * its result. A rerun may reserve those rows for a role that has no privilege on their table (TXN-43).
 *
 * An inner join, a limit or a condition with a subquery can hide rows, and a leader cannot evaluate them.
 */
import type { Exposure, Rel } from './rel.ts';
import { outputColumns } from './rel.ts';
import type { Scalar } from './scalar.ts';
import {
  columnsIn,
  hasSubquery,
  inputsOf,
  isVolatile,
  mayWait,
  operandsOf,
  scalarsOf,
} from './walk.ts';

export function markExposed(rel: Rel, by: keyof Exposure): void {
  if (rel.kind === 'scan' && rel.exposure !== undefined) rel.exposure[by] = true;
  for (const input of exposedInputs(rel)) markExposed(input, by);
  for (const scalar of resultScalars(rel)) markSubqueries(scalar, by);
}

function markSubqueries(scalar: Scalar, by: keyof Exposure): void {
  if (scalar.kind !== 'subquery') for (const each of operandsOf(scalar)) markSubqueries(each, by);
  else if (scalar.mode !== 'any') markExposed(scalar.query, by);
}

const KEEPING_ROWS: ReadonlySet<Rel['kind']> = new Set([
  'project',
  'aggregate',
  'window',
  'sort',
  'lock',
] as const);

function exposedInputs(rel: Rel): readonly Rel[] {
  if (KEEPING_ROWS.has(rel.kind)) return inputsOf(rel);
  if (rel.kind === 'filter') return isFilteredScan(rel) ? [rel.input] : [];
  if (rel.kind === 'join') return rel.joinKind === 'left' ? [rel.left] : [];
  if (rel.kind === 'distinct') return rel.on === undefined ? [rel.input] : [];
  if (rel.kind === 'set operation') return rel.operator === 'union' ? rel.inputs : [];
  if (rel.kind === 'change') return rel.change.kind === 'merge' ? [] : [rel.change.source];
  return rel.kind === 'with' ? [rel.input] : [];
}

function resultScalars(rel: Rel): readonly Scalar[] {
  if (rel.kind === 'project' || rel.kind === 'values') return scalarsOf(rel);
  return rel.kind === 'change' && rel.change.kind === 'update'
    ? rel.change.set.map(({ expr }) => expr)
    : [];
}

/** Returns whether all conditions will be those of one scan, whatever the optimizer does. */
function isFilteredScan(rel: Rel): boolean {
  if (rel.kind !== 'filter') return rel.kind === 'scan';
  const { input, condition } = rel;
  if (!isFilteredScan(input) || hasSubquery(condition) || isVolatile(condition)) return false;
  // A call of a routine may become a semi-join later (inline-lookups.ts).
  if (mayWait(condition)) return false;
  const outer = columnsIn(condition);
  for (const { id } of outputColumns(input)) outer.delete(id);
  return outer.size === 0;
}
