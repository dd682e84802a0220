/** Deparses partition keys, bounds and constraints to SQL text. */
import { must } from '../../../base/assert.ts';
import { parseExpression } from '../../parser/parse.ts';
import { quoteIdentifier, quoteLiteral } from '../../parser/print/print.ts';
import type { FormatContext } from '../../types/format-context.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { formatType } from '../../types/type-registry.ts';
import { encodeText } from '../../types/text-format.ts';
import type { IndexColumn, TableDescriptor } from '../descriptors.ts';
import type { Bound, PartitionKey, PartitionPlacement, RangeEnd } from './inheritance.ts';
import { deparseIndexColumn } from '../tables/index-parts.ts';
import { typesOfKey, decodeBoundValue } from './partition-map.ts';

/**
 * Deparses a partition key, such as `RANGE (a, lower(b))`. `collationName` returns the name of a collation given with
 * COLLATE.
 */
export function deparsePartitionKey(
  table: TableDescriptor,
  { strategy, columns }: PartitionKey,
  collationName: (oid: number) => string,
): string {
  const parts = columns.map((column) => {
    const { collationId: id, expression } = column;
    const isCall =
      expression === undefined || parseExpression(expression.sql).kind === 'function call';
    const shown = isCall ? deparseKeyColumn(table, column) : `(${deparseKeyColumn(table, column)})`;
    return id === undefined ? shown : `${shown} COLLATE ${collationName(id)}`;
  });
  return `${strategy.toUpperCase()} (${parts.join(', ')})`;
}

function deparseKeyColumn(table: TableDescriptor, column: IndexColumn): string {
  const shown = deparseIndexColumn(table, column);
  return column.expression === undefined ? quoteIdentifier(shown) : shown;
}

/** Deparses a partition's bound, such as `FOR VALUES IN (1, 2)`. */
export function deparsePartitionBound(
  table: TableDescriptor,
  { key, bound }: PartitionPlacement,
  format: FormatContext,
): string {
  const types = typesOfKey(table, key);
  switch (bound.kind) {
    case 'default':
      return 'DEFAULT';
    case 'list': {
      const values = bound.values.map((value) => deparseBoundValue(must(types[0]), value, format));
      return `FOR VALUES IN (${values.join(', ')})`;
    }
    case 'range': {
      const [from, to] = [bound.from, bound.to].map((ends) =>
        deparseRangeEnds(types, ends, format),
      );
      return `FOR VALUES FROM ${from} TO ${to}`;
    }
    case 'hash':
      return `FOR VALUES WITH (modulus ${bound.modulus}, remainder ${bound.remainder})`;
  }
}

export function deparseRangeEnds(
  types: readonly SqlType[],
  ends: readonly RangeEnd[],
  format: FormatContext,
): string {
  const shown = ends.map((end, i) => {
    return typeof end === 'string'
      ? end.toUpperCase()
      : deparseBoundValue(must(types[i]), end.value, format);
  });
  return `(${shown.join(', ')})`;
}

/** Deparses a bound value. It is left unquoted only if the bare literal would be parsed as the same type. */
function deparseBoundValue(type: SqlType, kept: string, format: FormatContext): string {
  const value = decodeBoundValue(type, kept);
  if (value === null) return 'NULL';
  if (type.name === 'bool') return value === true ? 'true' : 'false';
  const text = encodeText(type, value, format);
  const isBare =
    (type.name === 'int4' && /^\d+$/.test(text)) ||
    (type.name === 'numeric' && /^\d+\./.test(text));
  return isBare ? text : quoteLiteral(text);
}

/** Deparses the condition that all rows of a partition satisfy. Returns undefined if there is none. */
export function deparsePartitionConstraint(
  table: TableDescriptor,
  format: FormatContext,
): string | undefined {
  const places = table.family?.places ?? [];
  const conditions = places.toReversed().flatMap((place) => conditionsOf(table, place, format));
  return conditions.length === 0 ? undefined : joined(conditions, 'AND');
}

function joined(conditions: readonly string[], word: 'AND' | 'OR'): string {
  return conditions.length === 1 ? must(conditions[0]) : `(${conditions.join(` ${word} `)})`;
}

/** A column or expression of the partition key, with a function that deparses its values. */
interface Part {
  readonly name: string;
  readonly literal: (kept: string) => string;
}

function conditionsOf(
  table: TableDescriptor,
  place: PartitionPlacement,
  format: FormatContext,
): string[] {
  const { key, bound, beside = [], parentId } = place;
  const types = typesOfKey(table, key);
  const parts = key.columns.map((column, i): Part => {
    const type = must(types[i]);
    const literal = (kept: string): string => {
      const shown = deparseBoundValue(type, kept, format);
      return shown.startsWith("'") ? `${shown}::${formatType(type)}` : shown;
    };
    return { name: deparseKeyColumn(table, column), literal };
  });
  const names = parts.map(({ name }) => name);
  if (bound.kind === 'hash') {
    const args = [`'${parentId}'::oid`, bound.modulus, bound.remainder, ...names];
    return [`satisfies_hash_partition(${args.join(', ')})`];
  }
  const bounds = bound.kind === 'default' ? beside : [bound];
  if (bounds.length === 0) return [];
  const arePresent = names.map((name) => `(${name} IS NOT NULL)`);
  const ranges = bounds.map((each) => rangeConditions(parts, each));
  const inAny = joined(
    ranges.map((each) => joined(each.length === 0 ? ['true'] : each, 'AND')),
    'OR',
  );
  const conditions =
    key.strategy === 'list'
      ? listConditions(must(parts[0]), bounds)
      : [...arePresent, ...(bound.kind === 'default' ? [inAny] : must(ranges[0]))];
  return bound.kind === 'default' ? [`(NOT ${joined(conditions, 'AND')})`] : conditions;
}

function listConditions({ name, literal }: Part, bounds: readonly Bound[]): string[] {
  const all = bounds.flatMap((bound) => (bound.kind === 'list' ? bound.values.map(literal) : []));
  const values = all.filter((value) => value !== 'NULL');
  const one = values.length === 1 ? must(values[0]) : `ANY (ARRAY[${values.join(', ')}])`;
  const among = values.length === 0 ? [] : [`(${name} = ${one})`];
  if (values.length === all.length) return [`(${name} IS NOT NULL)`, ...among];
  return [joined([`(${name} IS NULL)`, ...among], 'OR')];
}

function rangeConditions(parts: readonly Part[], bound: Bound): string[] {
  if (bound.kind !== 'range') return [];
  return [...endCondition(parts, bound.from, '>'), ...endCondition(parts, bound.to, '<')];
}

/**
 * Deparses one end of a range bound as a lexicographic comparison: some column is past its limit, and all earlier
 * columns equal theirs.
 */
function endCondition(
  parts: readonly Part[],
  ends: readonly RangeEnd[],
  sign: '>' | '<',
): string[] {
  const equal: string[] = [];
  const alternatives: string[] = [];
  for (const [i, end] of ends.entries()) {
    if (typeof end === 'string') break;
    const { name, literal } = must(parts[i]);
    const next = ends[i + 1];
    const isIncluded =
      sign === '>' ? next === undefined || next === 'minvalue' : next === 'maxvalue';
    const beyond = `(${name} ${sign}${isIncluded ? '=' : ''} ${literal(end.value)})`;
    alternatives.push(joined([...equal, beyond], 'AND'));
    equal.push(`(${name} = ${literal(end.value)})`);
  }
  return alternatives.length === 0 ? [] : [joined(alternatives, 'OR')];
}
