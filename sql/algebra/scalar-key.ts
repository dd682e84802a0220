/**
 * Computes a canonical string for an expression, so that structurally equal expressions can be matched, for example in
 * GROUP BY or in ORDER BY with DISTINCT. Two subqueries are equal if they are written alike: the columns that a
 * subquery defines are identified by position instead of by id.
 */
import { unreachable } from '../../base/assert.ts';
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { AggregateCallRel, GroupingSetsRel, Rel, SetCallRel } from './rel.ts';
import type { SortKeyRel, WindowCallRel } from './rel.ts';
import { outputColumns } from './rel.ts';
import type { ColumnId, Scalar } from './scalar.ts';
import { inputsOf, operandsOf, scalarsOf } from './walk.ts';
import { identityKey } from '../types/identity.ts';
import { shapeOf } from '../types/records/mixed-records.ts';
import { caseRulesOf, equalityName, orderName } from '../types/text/collation.ts';
import type {
  BinaryOperator,
  ResolvedFunction,
  ResolvedSetFunction,
} from '../functions/function-types.ts';

/** What the user wrote, where the binder has substituted something else (sql/binder/written-forms.ts). */
export interface WrittenForm {
  readonly head: string;
  readonly operands: readonly Scalar[];
}

export type WrittenScalar = Scalar & { readonly written?: WrittenForm };

interface Keying {
  /** Position of each column defined by the enclosing subqueries, in order of definition. */
  readonly places: Map<ColumnId, number>;
  readonly isAsWritten: boolean;
  /** The keys of expressions outside subqueries. */
  readonly known: WeakMap<Scalar, string> | undefined;
}

const BY_VALUE: Keying = { places: new Map(), isAsWritten: false, known: new WeakMap() };
const AS_WRITTEN: Keying = { places: new Map(), isAsWritten: true, known: new WeakMap() };

/** Expressions with the same key compute the same value. */
export function scalarKey(scalar: Scalar): string {
  return keyWithin(scalar, BY_VALUE);
}

/** Like `scalarKey`, but tells apart expressions that became equal only by a substitution, such as inlining. */
export function writtenKey(scalar: Scalar): string {
  return keyWithin(scalar, AS_WRITTEN);
}

function keyWithin(scalar: WrittenScalar, keying: Keying): string {
  let key = keying.known?.get(scalar);
  if (key !== undefined) return key;
  const written = keying.isAsWritten ? scalar.written : undefined;
  const parts =
    written?.operands ??
    (scalar.kind === 'in' ? [scalar.operand, ...scalar.items] : operandsOf(scalar));
  const operands = parts.map((part) => keyWithin(part, keying)).join(' ');
  key = `(${written?.head ?? headOf(scalar, keying)}:${typeKey(scalar.type)} ${operands})`;
  keying.known?.set(scalar, key);
  return key;
}

function headOf(scalar: Scalar, keying: Keying): string {
  switch (scalar.kind) {
    case 'constant':
      return `constant ${datumKey(scalar.value)}`;
    case 'parameter':
      return `$${scalar.index}`;
    case 'column': {
      const place = keying.places.get(scalar.id);
      return place === undefined ? `@${scalar.id}` : `#${place}`;
    }
    case 'unary':
      return `unary ${scalar.operator.symbol}`;
    case 'binary':
      return `binary ${operatorKey(scalar.operator)}`;
    case 'chain':
      return `chain ${scalar.steps.map((step) => step.operator.symbol).join(' ')}`;
    case 'call':
      return `call ${functionKey(scalar.fn)}`;
    case 'quantified':
      return `${operatorKey(scalar.operator)} ${scalar.quantifier}`;
    case 'is null':
    case 'is distinct':
    case 'in':
      return `${scalar.kind} ${scalar.negated}`;
    case 'is boolean':
      return `is ${scalar.value} ${scalar.negated}`;
    case 'case':
      return `case ${scalar.operand !== undefined} ${scalar.branches.length}`;
    case 'subquery': {
      const inner = { ...keying, places: new Map(keying.places), known: undefined };
      const query = relKey(scalar.query, inner);
      const results = [
        ...(scalar.column === undefined ? [] : [keyWithin(scalar.column, inner)]),
        ...scalar.comparisons.map((c) => `${operatorKey(c.operator)} ${keyWithin(c.right, inner)}`),
      ];
      return `${scalar.mode} ${query} ${results.join()}`;
    }
    case 'collate':
      return `collate ${scalar.type.collation?.oid}`;
    case 'cast':
    case 'tested':
    case 'and':
    case 'or':
    case 'not':
    case 'coalesce':
    case 'greatest':
    case 'least':
    case 'nullif':
      return scalar.kind;
    default:
      return unreachable(scalar);
  }
}

function relKey(rel: Rel, keying: Keying): string {
  const { places } = keying;
  // Visit the inputs first, so that their columns have positions before any expression refers to them.
  const inputs = inputsOf(rel).map((input) => relKey(input, keying));
  for (const { id } of outputColumns(rel)) places.getOrInsert(id, places.size);
  const scalars = scalarsOf(rel).map((scalar) => keyWithin(scalar, keying));
  return `{${rel.kind} ${detailOf(rel, places)} [${inputs.join()}] ${scalars.join()}}`;
}

/** Returns the part of a relation's key that its inputs and expressions do not cover. */
function detailOf(rel: Rel, places: Keying['places']): string {
  switch (rel.kind) {
    case 'scan':
      return `${rel.table.id}${rel.tree === undefined ? '' : '*'} ${rel.asOf}`;
    case 'function':
      return `${rel.calls.map(setCallDetail).join()} ${rel.ordinality !== undefined}`;
    case 'values':
      return `${rel.columns.length} ${rel.samples && rel.rows.flat().map(scalarKey).join()}`;
    case 'project':
      return rel.items.map((item) => places.get(item.column.id)).join();
    case 'project set':
      return rel.calls.map(setCallDetail).join();
    case 'join':
      return rel.joinKind;
    case 'aggregate':
      return `${rel.groupBy.length} ${setsDetail(rel.sets)} ${rel.calls.map(callDetail).join()}`;
    case 'window': {
      const keys = [...rel.partitionBy, ...rel.orderBy].map(sortDetail).join();
      return `${rel.partitionBy.length} ${keys} ${rel.calls.map(windowCallDetail).join()}`;
    }
    case 'sort':
      return rel.keys.map(sortDetail).join();
    case 'limit':
      return `${rel.limit !== undefined} ${(rel.ties ?? []).map(sortDetail).join()}`;
    case 'distinct':
      return `${rel.on !== undefined}`;
    case 'set operation':
      return `${rel.operator} ${rel.isAll}`;
    case 'lock':
      return rel.targets.map((target) => places.get(target.keyColumn.id)).join();
    case 'with':
      return rel.queries.map((query) => query.id).join();
    case 'shared':
    case 'recursion':
    case 'working':
      return `${rel.id}`;
    case 'filter':
      return '';
    case 'change':
      return rel.change.kind;
    default:
      return unreachable(rel);
  }
}

export function callDetail(call: Omit<AggregateCallRel, 'column'>): string {
  const { aggregate, isDistinct, direct = [], args, filter, orderBy } = call;
  const order = orderBy.map(sortDetail).join(' ');
  return `${aggregate.name} ${isDistinct} ${direct.length} ${args.length} ${filter !== undefined} ${order}`;
}

export function windowCallDetail(call: Omit<WindowCallRel, 'column'>): string {
  const { fn, args, filter, frame } = call;
  const { mode, start, end, exclusion } = frame;
  return `${fn.name} ${args.length} ${filter !== undefined} ${mode} ${start.kind} ${end.kind} ${exclusion}`;
}

function setsDetail(sets: GroupingSetsRel | undefined): string {
  if (sets === undefined) return '';
  return JSON.stringify([sets.members, sets.marks.map((mark) => mark.values)]);
}

function setCallDetail({ fn, args }: SetCallRel): string {
  return `${functionKey(fn)} ${args.length}`;
}

function sortDetail({ isDescending, isNullsFirst }: SortKeyRel): string {
  return `${isDescending} ${isNullsFirst}`;
}

/** The operands of a comparison have `collate` nodes, but those of LIKE and of functions may not. */
function operatorKey({ symbol, isCollated, leftType }: BinaryOperator): string {
  return isCollated === true && symbol.includes('~~') ? symbol + collationKey(leftType) : symbol;
}

function functionKey(fn: ResolvedFunction | ResolvedSetFunction): string {
  const { name, options = '', isCollated, argTypes } = fn;
  if (isCollated !== true) return name + options;
  // Only functions of arrays, such as `array_sort`, can depend on the order.
  const order = orderName(argTypes.find((type) => type.name === 'array')?.collation);
  return name + options + collationKey(argTypes[0]) + order;
}

function collationKey(type: SqlType | undefined): string {
  const collation = type?.collation;
  return collation === undefined ? '' : ` ${caseRulesOf(collation)} ${equalityName(collation)}`;
}

function typeKey(type: SqlType): string {
  return `${shapeOf(type)}.${type.modifier}`;
}

function datumKey(value: Datum): string {
  return value === null ? 'null' : JSON.stringify(String(identityKey([value])));
}
