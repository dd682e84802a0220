/** Binds column defaults, which the catalog stores as SQL text. */
import type { Scalar } from '../../algebra/scalar.ts';
import { SYSTEM_ONLY } from '../../catalog/types/collations.ts';
import type { ColumnDescriptor } from '../../catalog/descriptors.ts';
import { typesOf } from '../../catalog/types/type-names.ts';
import { parseExpression } from '../../parser/parse.ts';
import { BindContext } from '../bind-context.ts';
import { coerceToColumn, constant } from '../expressions/coerce.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import { ParameterTypes } from '../parameters.ts';
import { Scope } from '../scope.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { withDomainChecks } from '../expressions/domain-values.ts';
import { defaultSqlOf } from '../../catalog/types/embedded-types.ts';
import { routinesCalledBy } from '../../algebra/walk.ts';
import { embeddedLookups, routinesOf } from '../../catalog/routines/called-routines.ts';

/**
 * Binds a column's default. A column without one gets its domain's default, or else NULL. Errors carry no position,
 * because the default is not part of the statement text.
 */
export function bindDefault(
  ctx: BindContext,
  column: Pick<ColumnDescriptor, 'defaultSql' | 'generatedSql' | 'defaultTypes' | 'type' | 'name'>,
): Scalar {
  const { type } = column;
  // A generated column is computed later, when the row is complete.
  if (column.generatedSql !== undefined) return constant(type, null);
  const text = defaultSqlOf(column);
  if (text === undefined) return withDomainChecks(ctx, constant(type, null), type);
  ctx.checkStoredCalls(column.defaultTypes);
  const named = [type, ...(column.defaultTypes ?? [])];
  const own = new BindContext({
    text,
    parameters: new ParameterTypes([]),
    catalog: {
      relation: () => undefined,
      ...embeddedLookups(named),
      type: typesOf(named),
      routines: routinesOf(named),
      collation: SYSTEM_ONLY,
      defaultCollation: ctx.defaultCollation,
      stored: 'check or default',
    },
    evalContext: ctx.evalContext,
    checkerOf: ctx.checkerOf,
    bindQuery: () => {
      throw notSupported('subqueries are not supported in default expressions');
    },
  });
  const binder = new ExpressionBinder(own, new Scope().in('DEFAULT expressions'));
  try {
    const value = coerceToColumn(own, binder.placed(parseExpression(text)), column);
    for (const { volatility } of routinesCalledBy(value)) ctx.noteRoutineCall(volatility);
    return value;
  } catch (error) {
    throw error instanceof SqlError ? error.withoutPosition() : error;
  }
}
