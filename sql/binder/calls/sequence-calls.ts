/**
 * Binds the sequence name argument of nextval, currval and setval, and the internal calls that read a sequence as a
 * relation.
 */
import type { Scalar } from '../../algebra/scalar.ts';
import type { SequenceDescriptor } from '../../catalog/descriptors.ts';
import { pathOfRoutines } from '../../catalog/temporary/temporary-ids.ts';
import { undefinedTable } from '../../errors/sql-error.ts';
import type { ScalarImpl, Volatility } from '../../functions/function-types.ts';
import type { Expr } from '../../parser/ast/ast.ts';
import { fullName, plainName, regclassLiteral } from '../../parser/names/relation-names.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { BOOL, INT8, OID, REGCLASS, TEXT } from '../../types/sql-type.ts';
import type { Placed } from '../expressions/coerce.ts';
import { coerceExplicit, constant, tryCoerce } from '../expressions/coerce.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { relationOfLiteral } from '../expressions/relation-literals.ts';

/**
 * Binds a sequence name as text. USAGE on the schema is checked for a name in the user's statement. It is not checked
 * for a name in a stored default or view, which was checked when it was stored.
 */
export function bindSequenceName(binder: ExprBinder, arg: Expr): Placed {
  const { ctx } = binder;
  const literal = arg.kind === 'string' ? arg : regclassLiteral(arg);
  const placed = binder.placed(literal ?? arg);
  const { scalar, position } = placed;
  const isOid = scalar.type.oid === OID.oid || /^\d+$/.test(literal?.value ?? '');
  if (isOid || scalar.type.oid === REGCLASS.oid) {
    const relation = { scalar: coerceExplicit(ctx, placed, REGCLASS, position), position };
    return { scalar: coerceExplicit(ctx, relation, TEXT, position), position };
  }
  if (literal !== undefined) {
    const found = relationOfLiteral(ctx, literal.value, literal.position);
    if (found !== undefined) return { scalar: constant(TEXT, fullName(found)), position };
    // Accept an unknown name if the search path is empty, as it is while a dump is restored. An older dump may name a
    // sequence before creating it, or without a schema.
    if (ctx.notes !== undefined && pathOfRoutines(ctx.catalog.searchPath ?? []).length > 0) {
      throw undefinedTable(plainName(literal.value)).at(ctx.text, position);
    }
    if (ctx.caller === undefined || ctx.catalog.relationInString !== undefined) return placed;
  }
  const text = tryCoerce(ctx, placed, TEXT, 'implicit');
  if (text === undefined) return placed;
  const checked = sessionCall('sequence_name', TEXT, text, 'stable', ([name], { sequences }) => {
    sequences.requireSchemaUsage(name as string);
    return name ?? null;
  });
  return { scalar: checked, position };
}

/**
 * Returns the columns of `SELECT * FROM sequence`. The functions behind them check no privileges, so they cannot be
 * called from SQL.
 */
export function sequenceColumns(sequence: SequenceDescriptor): readonly [string, Scalar][] {
  const name = constant(TEXT, fullName(sequence));
  const last: ScalarImpl = ([text], { sequences }) => sequences.row(text as string).last;
  const isCalled: ScalarImpl = ([text], { sequences }) => sequences.row(text as string).isCalled;
  return [
    ['last_value', sessionCall('sequence_last_value', INT8, name, 'volatile', last)],
    // `log_cnt` exists for compatibility with PostgreSQL and is always 0.
    ['log_cnt', constant(INT8, 0n)],
    ['is_called', sessionCall('sequence_is_called', BOOL, name, 'volatile', isCalled)],
  ];
}

function sessionCall(
  name: string,
  resultType: SqlType,
  arg: Scalar,
  volatility: Volatility,
  impl: ScalarImpl,
): Scalar {
  const signature = { name, argTypes: [TEXT], resultType };
  const fn = { ...signature, isStrict: true, volatility, impl };
  return { kind: 'call', type: resultType, fn, args: [arg] };
}
