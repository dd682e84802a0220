/** Binds VALUES as a query. The rows of `INSERT ... VALUES` take their types from the table instead (see insert.ts). */
import { must } from '../../../base/assert.ts';
import type { Work } from '../../../base/work.ts';
import { runToCompletion } from '../../../base/work.ts';
import type { Rel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Values } from '../../parser/ast/ast.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import type { Placed } from '../expressions/coerce.ts';
import { coerceTo, commonTypeOf } from '../expressions/coerce.ts';
import { withCollationOf } from '../expressions/collations.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import {
  LONG_LIST_LENGTH,
  boundAhead,
  isBoundLiteral,
  isLiteral,
  samplesOf,
} from '../expressions/long-lists.ts';
import { expandedFields } from '../expressions/rows.ts';
import type { Scope } from '../scope.ts';
import type { BoundSelect } from './select.ts';

interface BoundRows {
  readonly types: readonly SqlType[];
  readonly rows: readonly (readonly Scalar[])[];
  readonly samples: readonly Scalar[] | undefined;
  readonly positions: readonly number[];
}

/**
 * Binds a VALUES list. With `keepsUnknown`, the literals of a single row stay untyped, so that an enclosing INSERT or
 * UNION can type them.
 */
export function bindValues(
  ctx: BindContext,
  values: Values,
  outer: Scope,
  keepsUnknown: boolean,
): BoundSelect {
  const binder = new ExpressionBinder(ctx, outer.in('VALUES'));
  const { types, rows, samples, positions } =
    boundAhead(ctx, values.rows, () => bindLiteralRows(binder, values)) ??
    runToCompletion(bindRows(binder, values, keepsUnknown && values.rows.length === 1));
  const columns = types.map((type, i) => ctx.newColumn(`column${i + 1}`, type));
  const rel: Rel = { kind: 'values', columns, rows, samples };
  return { rel, columns, sources: columns.map(() => undefined), positions };
}

function* bindLiteralRows(binder: ExpressionBinder, values: Values): Work<BoundRows | undefined> {
  for (const row of values.rows) {
    if (!row.every(isLiteral)) return undefined;
    yield 1;
  }
  const bound = yield* bindRows(binder, values, false);
  return bound.samples?.every(isBoundLiteral) === true ? bound : undefined;
}

/**
 * Binds the rows and coerces each column to a common type. With `isOpen` there is only one row, and its literals stay
 * untyped.
 */
function* bindRows(binder: ExpressionBinder, values: Values, isOpen: boolean): Work<BoundRows> {
  const { ctx } = binder;
  const placed: Placed[][] = [];
  for (const row of values.rows) {
    placed.push(row.flatMap((expr) => expandedFields(binder, expr) ?? binder.placed(expr)));
    yield 1;
  }
  const [first = []] = placed;
  const uneven = placed.findIndex((row) => row.length !== first.length);
  if (uneven >= 0) throw unevenRow(ctx, values, uneven);
  const types: SqlType[] = [];
  const rows = placed.map(() => new Array<Scalar>(first.length));
  for (const [i, { scalar }] of first.entries()) {
    const given = yield* representatives(
      placed,
      (row) => must(row[i]),
      (value) => value.scalar,
    );
    const type = isOpen ? scalar.type : commonTypeOf(ctx, given, 'VALUES');
    for (const [r, row] of placed.entries()) {
      must(rows[r])[i] = isOpen ? scalar : coerceTo(ctx, must(row[i]), type, 'VALUES');
      yield 1;
    }
    const typed = yield* representatives(
      rows,
      (row) => must(row[i]),
      (value) => value,
    );
    types.push(withCollationOf(ctx, type, typed));
  }
  const positions = first.map(({ position }) => position);
  return { types, rows, samples: yield* samplesOf(rows), positions };
}

/**
 * Returns the values that determine a column's type and collation. In a long list, one constant represents all
 * constants of its type.
 */
function* representatives<Row, Value>(
  rows: readonly Row[],
  valueOf: (row: Row) => Value,
  scalarOf: (value: Value) => Scalar,
): Work<Value[]> {
  if (rows.length < LONG_LIST_LENGTH.value) return rows.map(valueOf);
  const seen = new Set<SqlType>();
  const values: Value[] = [];
  for (const row of rows) {
    const value = valueOf(row);
    const { kind, type } = scalarOf(value);
    if (kind !== 'constant' || !seen.has(type)) values.push(value);
    if (kind === 'constant') seen.add(type);
    yield 1;
  }
  return values;
}

export function unevenRow(ctx: BindContext, values: Values, index: number): Error {
  return ctx.error(
    SQLSTATE.SYNTAX_ERROR,
    'VALUES lists must all be the same length',
    values.rows[index]?.[0]?.position ?? values.position,
  );
}
