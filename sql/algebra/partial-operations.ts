/**
 * Recognizes the operations that fail for ordinary data, and that queries therefore guard with a condition: parsing a
 * string or a JSON value, division, and functions that reject some arguments. Unlike `isLeakproof`, this is not a
 * security check.
 */
import type { TypeName } from '../types/sql-type.ts';
import type { ColumnId, Scalar } from './scalar.ts';
import { columnsIn, operandsOf } from './walk.ts';

const STRINGS: readonly TypeName[] = ['text', 'varchar', 'bpchar', 'name', 'citext'];
const PARSED: readonly TypeName[] = [...STRINGS, 'json', 'jsonb'];
const DIVISIONS: readonly string[] = ['/', '%'];
const REGEX_MATCHES: readonly string[] = ['~', '~*', '!~', '!~*'];
const PARTIAL_FUNCTIONS: ReadonlySet<string> = new Set([
  'to_date',
  'to_timestamp',
  'to_number',
  'decode',
  'convert_from',
  'make_date',
  'make_time',
  'make_timestamp',
  'make_timestamptz',
  'json_array_length',
  'jsonb_array_length',
  'sqrt',
  'ln',
  'log',
  'log10',
  'asin',
  'acos',
  'mod',
  'div',
]);

/** Collects the columns whose values can make such an operation in the expression fail. */
export function fallibleColumns(scalar: Scalar, into = new Set<ColumnId>()): Set<ColumnId> {
  const operands = operandsOf(scalar);
  for (const [i, operand] of operands.entries()) {
    if (mayReject(scalar, i)) columnsIn(operand, into);
    else fallibleColumns(operand, into);
  }
  return into;
}

function mayReject(scalar: Scalar, position: number): boolean {
  switch (scalar.kind) {
    case 'cast': {
      const from = scalar.operand.type.element ?? scalar.operand.type;
      const to = scalar.operand.type.element ? (scalar.type.element ?? scalar.type) : scalar.type;
      return PARSED.includes(from.name) && !STRINGS.includes(to.name);
    }
    case 'call': {
      const isUserDefined = (scalar.fn.routine ?? scalar.body) !== undefined;
      return isUserDefined || PARTIAL_FUNCTIONS.has(scalar.fn.name);
    }
    case 'binary': {
      const symbols = STRINGS.includes(scalar.right.type.name) ? REGEX_MATCHES : DIVISIONS;
      return position === 1 && symbols.includes(scalar.operator.symbol);
    }
    case 'chain':
      return DIVISIONS.includes(scalar.steps[position - 1]?.operator.symbol ?? '');
    default:
      return false;
  }
}
