/**
 * Formats expressions for EXPLAIN. The output resembles SQL but is not meant to be parsed. Each constant and parameter
 * is enclosed in NUL characters, which no name or value contains, so that a plan can be shown with or without them.
 */
import { unreachable } from '../../../base/assert.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { SortKeyRel } from '../../algebra/rel.ts';
import { DEFAULT_FORMAT } from '../../types/format-context.ts';
import { formatType } from '../../types/type-registry.ts';
import { type SqlType, isIntegerType } from '../../types/sql-type.ts';
import { encodeText } from '../../types/text-format.ts';
import { isDefaultCollation } from '../../types/text/collation.ts';
import type { Datum } from '../../types/datum.ts';

const LONG_LIST_SHOWN = 100;

export function formatScalar(scalar: Scalar): string {
  const show = formatScalar;
  switch (scalar.kind) {
    case 'constant':
      return markedConstant(formatConstant(scalar));
    case 'parameter':
      return markedConstant(`$${scalar.index + 1}`);
    case 'column':
      return scalar.name;
    case 'collate':
      if (isDefaultCollation(scalar.type.collation)) return show(scalar.operand);
      return `${show(scalar.operand)} COLLATE "${scalar.type.collation?.name}"`;
    case 'cast':
      return scalar.cast.isRelabel
        ? show(scalar.operand)
        : `${show(scalar.operand)}::${formatType(scalar.type)}`;
    case 'unary':
      return `${scalar.operator.symbol}${show(scalar.operand)}`;
    case 'binary':
      return `(${show(scalar.left)} ${scalar.operator.symbol} ${show(scalar.right)})`;
    case 'chain': {
      const steps = scalar.steps.map(({ operator, right }) => `${operator.symbol} ${show(right)}`);
      return `(${show(scalar.first)} ${steps.join(' ')})`;
    }
    case 'call':
      return `${scalar.fn.name}(${scalar.args.map(show).join(', ')})`;
    case 'and':
    case 'or':
      return `(${scalar.operands.map(show).join(` ${scalar.kind.toUpperCase()} `)})`;
    case 'not':
      return `NOT ${show(scalar.operand)}`;
    case 'is null':
      return `${show(scalar.operand)} IS ${scalar.negated ? 'NOT ' : ''}NULL`;
    case 'is boolean': {
      const value = String(scalar.value).toUpperCase();
      return `${show(scalar.operand)} IS ${scalar.negated ? 'NOT ' : ''}${value}`;
    }
    case 'is distinct': {
      const word = scalar.negated ? 'IS NOT DISTINCT FROM' : 'IS DISTINCT FROM';
      return `(${show(scalar.left)} ${word} ${show(scalar.right)})`;
    }
    case 'tested':
      return 'operand';
    case 'case':
      return 'CASE ... END';
    case 'coalesce':
    case 'greatest':
    case 'least':
      return `${scalar.kind.toUpperCase()}(${scalar.operands.map(show).join(', ')})`;
    case 'nullif':
      return `NULLIF(${show(scalar.left)}, ${show(scalar.right)})`;
    case 'in': {
      const shown = scalar.isLong === true ? scalar.items.slice(0, LONG_LIST_SHOWN) : scalar.items;
      const more = scalar.items.length - shown.length;
      const items = shown.map(show).join(', ') + (more > 0 ? `, and ${more} more` : '');
      return `${show(scalar.operand)} ${scalar.negated ? 'NOT ' : ''}IN (${items})`;
    }
    case 'quantified': {
      const quantifier = scalar.quantifier.toUpperCase();
      return `(${show(scalar.left)} ${scalar.operator.symbol} ${quantifier} (${show(scalar.right)}))`;
    }
    case 'subquery':
      return `(${scalar.mode} subquery)`;
    default:
      return unreachable(scalar);
  }
}

export function markedConstant(text: string): string {
  return `\0${text.replaceAll('\0', '')}\0`;
}

export function withConstants(formatted: string): string {
  return formatted.replaceAll('\0', '');
}

/** Shows the parameters that stand for lifted literals as those literals. */
export function withLiterals(
  formatted: string,
  types: readonly SqlType[],
  values: readonly Datum[],
): string {
  const parts = formatted.split('\0').map((part, i) => {
    const index = i % 2 === 1 && part.startsWith('$') ? Number(part.slice(1)) - 1 : -1;
    const type = types[index];
    return type ? formatConstant({ kind: 'constant', type, value: values[index] ?? null }) : part;
  });
  return parts.join('');
}

/** Replaces each constant with a question mark. */
export function withoutConstants(formatted: string): string {
  return formatted
    .split('\0')
    .map((part, i) => (i % 2 === 0 ? part : '?'))
    .join('');
}

function formatConstant(scalar: Extract<Scalar, { kind: 'constant' }>): string {
  const { type, value } = scalar;
  if (value === null) return 'NULL';
  if (typeof value === 'boolean') return String(value);
  const text = encodeText(type, value, DEFAULT_FORMAT);
  if (isIntegerType(type) || type.name === 'numeric') return text;
  return `'${text.replaceAll("'", "''")}'`;
}

export function formatSortKey(key: SortKeyRel): string {
  const direction = key.isDescending ? ' DESC' : '';
  const isUsual = key.isNullsFirst === key.isDescending;
  const nulls = isUsual ? '' : key.isNullsFirst ? ' NULLS FIRST' : ' NULLS LAST';
  return `${formatScalar(key.expr)}${direction}${nulls}`;
}
