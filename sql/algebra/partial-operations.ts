/**
 * Recognizes the operations that fail for ordinary data, and that queries therefore guard with a condition: parsing a
 * string or a JSON value, and division. Unlike `isLeakproof`, this is not a security check.
 */
import type { TypeName } from '../types/sql-type.ts';
import type { ColumnId, Scalar } from './scalar.ts';
import { columnsIn, operandsOf } from './walk.ts';

const STRINGS: readonly TypeName[] = ['text', 'varchar', 'bpchar', 'name', 'citext'];
const PARSED: readonly TypeName[] = [...STRINGS, 'json', 'jsonb'];
const DIVISIONS: readonly string[] = ['/', '%'];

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
    case 'cast':
      return PARSED.includes(scalar.operand.type.name) && !STRINGS.includes(scalar.type.name);
    case 'binary':
      return (
        position === 1 &&
        DIVISIONS.includes(scalar.operator.symbol) &&
        !STRINGS.includes(scalar.right.type.name)
      );
    case 'chain':
      return DIVISIONS.includes(scalar.steps[position - 1]?.operator.symbol ?? '');
    default:
      return false;
  }
}
