/**
 * Binds TABLESAMPLE as a guard on the scan. A hash of the primary key and a seed decides whether a row is in the
 * sample, so REPEATABLE returns the same rows until they change. SYSTEM samples single rows like BERNOULLI, whereas
 * PostgreSQL samples whole blocks.
 */
import { must } from '../../../base/assert.ts';
import type { Rel, ScanRel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ScalarImpl } from '../../functions/function-types.ts';
import { hashText } from '../../functions/text/text-hash.ts';
import type { TableRef, TableSample } from '../../parser/ast/ast.ts';
import { parseExpression } from '../../parser/parse.ts';
import { groupKeyFor } from '../../types/compare.ts';
import { BOOL, FLOAT4, FLOAT8 } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { callOf } from '../calls/call-of.ts';
import { tryCoerce } from '../expressions/coerce.ts';
import { implicit } from '../access/column-reads.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import { and } from '../expressions/predicates.ts';
import type { Scope } from '../scope.ts';
import { tablesOf } from '../../catalog/partitions/inheritance-tree.ts';

const METHODS = new Set(['bernoulli', 'system']);
const HASHES = 2 ** 32;

export function cannotSampleError(ctx: BindContext, { position }: TableRef): SqlError {
  const message = 'TABLESAMPLE clause can only be applied to tables and materialized views';
  return ctx.refused(message, position);
}

/** Restricts the relation of a FROM item to the rows of its TABLESAMPLE clause, if it has one. */
export function withSample(ctx: BindContext, rel: Rel, item: TableRef, scope: Scope): Rel {
  const { sample } = item;
  if (sample === undefined) return rel;
  // If the query uses `tableoid`, the scan is below a projection that adds that column.
  if (rel.kind === 'project') return { ...rel, input: withSample(ctx, rel.input, item, scope) };
  if (rel.kind !== 'scan') throw cannotSampleError(ctx, item);
  if (!rel.table.hasPrimaryKey && tablesOf(rel).some(({ hasPrimaryKey }) => hasPrimaryKey)) {
    const message =
      'TABLESAMPLE is not supported on a table without a primary key whose partitions or children have one';
    throw ctx.refused(
      message,
      item.position,
      'Use a condition such as WHERE random() < 0.1 instead.',
    );
  }
  const conditions = conditionsOf(ctx, rel, sample, scope);
  return { ...rel, guard: and([...(rel.guard === undefined ? [] : [rel.guard]), ...conditions]) };
}

function conditionsOf(
  ctx: BindContext,
  { table, columns }: ScanRel,
  { method, args, seed }: TableSample,
  scope: Scope,
): readonly Scalar[] {
  const shown = method.schema === undefined ? method.name : `${method.schema}.${method.name}`;
  if (!METHODS.has(method.name) || (method.schema ?? 'pg_catalog') !== 'pg_catalog') {
    const message = `tablesample method ${shown} does not exist`;
    throw ctx.error(SQLSTATE.UNDEFINED_OBJECT, message, method.position);
  }
  if (args.length !== 1) {
    const message = `tablesample method ${shown} requires 1 argument, not ${args.length}`;
    throw ctx.error(SQLSTATE.INVALID_TABLESAMPLE_ARGUMENT, message, method.position);
  }
  const binder = new ExpressionBinder(ctx, scope.in('functions in FROM'));
  const bind = (expr: TableSample['args'][number], type: SqlType, clause: string): Scalar => {
    const placed = binder.placed(expr);
    const value = tryCoerce(ctx, placed, type, 'assignment');
    if (value !== undefined) return value;
    const message =
      `argument of ${clause} must be type ${displayName(type)}, ` +
      `not type ${displayName(placed.scalar.type)}`;
    throw ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, placed.position);
  };
  const percent = bind(must(args[0]), FLOAT4, 'TABLESAMPLE');
  // Without REPEATABLE, the seed is an uncorrelated subquery, so it is evaluated once per execution.
  const start = seed ?? parseExpression('(SELECT random())');
  const from = bind(start, FLOAT8, 'REPEATABLE');
  const ids = new Set(table.primary.columns.map(({ columnId }) => columnId));
  const keys = columns.filter((_column, i) => ids.has(must(table.columns[i]).id)).map(columnScalar);
  const keyOf = keys.map(({ type }) => groupKeyFor(type));
  const isIn: ScalarImpl = ([share, by, ...values]) => {
    const key = values.map((value, i) => (value === null ? '' : must(keyOf[i])(value)));
    const { low } = hashText(`${Number(by)} ${key.join(' ')}`);
    return low < (Number(share) / 100) * HASHES;
  };
  return [
    callOf('valid sample', BOOL, seed === undefined ? [percent] : [percent, from], checked, false),
    callOf(method.name, BOOL, [percent, from, ...keys.map((key) => implicit(key))], isIn, false),
  ];
}

const checked: ScalarImpl = ([percent = null, ...seeds]) => {
  const fail = (message: string): SqlError =>
    new SqlError(SQLSTATE.INVALID_TABLESAMPLE_ARGUMENT, message);
  if (percent === null) throw fail('TABLESAMPLE parameter cannot be null');
  const share = Number(percent);
  if (!(share >= 0 && share <= 100)) throw fail('sample percentage must be between 0 and 100');
  if (seeds.includes(null)) {
    const message = 'TABLESAMPLE REPEATABLE parameter cannot be null';
    throw new SqlError(SQLSTATE.INVALID_TABLESAMPLE_REPEAT, message);
  }
  return true;
};
