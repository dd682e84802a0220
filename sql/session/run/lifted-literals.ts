/**
 * Types and values of the literals that were lifted out of a query and turned into parameters (sql/parser/literals.ts).
 */
import type { LiftedStatement } from '../../parser/literals.ts';
import type { Datum } from '../../types/datum.ts';
import type { ReadContext } from '../../types/format-context.ts';
import { type SqlType, INT4, INT8, NUMERIC } from '../../types/sql-type.ts';
import { decodeText } from '../../types/text-format.ts';

export function kindType(kind: string): SqlType | undefined {
  switch (kind) {
    case 'i':
      return INT4;
    case 'l':
      return INT8;
    case 'n':
      return NUMERIC;
    default:
      return undefined;
  }
}

/**
 * Converts lifted literals to parameter values. Strings and numerics arrive as text, and are parsed as the types that
 * the plan inferred. Throws if a literal is invalid for its type.
 */
export function liftedValues(
  lifted: LiftedStatement,
  types: readonly SqlType[],
  ctx: ReadContext,
): Datum[] {
  return lifted.values.map((value, i) => {
    const type = types[i];
    return typeof value === 'string' && type !== undefined ? decodeText(type, value, ctx) : value;
  });
}
