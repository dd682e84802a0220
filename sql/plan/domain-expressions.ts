/** Validates and rewrites the default and the check constraints that the catalog stores for a domain. */
import { tryCoerce } from '../binder/expressions/coerce.ts';
import { ExpressionBinder } from '../binder/expressions/expression-binder.ts';
import { Scope } from '../binder/scope.ts';
import { bindDomainCondition, contextOf } from '../compile/row-expressions.ts';
import { SqlError } from '../errors/sql-error.ts';
import type { Expr } from '../parser/ast/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import { withOperatorSchemas } from './stored-expression-notes.ts';
import { printExpression } from '../parser/print/print.ts';
import type { Domain, DomainCheck, Embedded, SqlType } from '../types/sql-type.ts';
import type { TypeMap } from '../types/user-types.ts';
import { typeReplacer } from '../types/user-types.ts';
import { withTypeSchemas, withUserCalls } from '../binder/type-schemas.ts';
import { withTypeRenamed } from './renamed-types.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import { withFixedLiterals, withQualifiedObjects } from './fixed-literals.ts';
import { RELATIVE_TIME } from '../binder/expressions/stored-literals.ts';

/**
 * Validates a domain's CHECK expression and returns the text to store. `types` are the types that it names. As in
 * PostgreSQL, errors have no position.
 */
export function domainCheckSql(
  expr: Expr,
  base: SqlType,
  types: readonly Embedded[],
  evalContext: EvalContext,
): string {
  const source = { text: '', dateOrder: evalContext.dateOrder };
  let fixed: Expr;
  try {
    const { ctx } = bindDomainCondition(base, withUserCalls(expr, types), source, types);
    fixed = withFixedLiterals(
      withQualifiedObjects(expr, ctx, evalContext),
      ctx,
      evalContext,
      RELATIVE_TIME,
    );
  } catch (error) {
    throw error instanceof SqlError ? error.withoutPosition() : error;
  }
  const qualified = withTypeSchemas(fixed, [base, ...types]);
  return printExpression(withOperatorSchemas(qualified, types, [{ name: 'value', type: base }]));
}

/**
 * Returns a mapping that replaces `before` with `after` inside other types. Domain expressions are rewritten so that
 * they keep their meaning.
 */
export function typesAfter(before: SqlType, after: SqlType): TypeMap {
  return typeReplacer(after, (domain) => rewriteDomain(domain, before, after));
}

function rewriteDomain(domain: Domain, before: SqlType, after: SqlType): Domain {
  const { base, defaultSql, defaultTypes = [] } = domain;
  const checks = domain.checks.map((check): DomainCheck => {
    const { sql, types } = check;
    const { ctx } = bindDomainCondition(base, parseExpression(sql), sql, types);
    return { ...check, sql: withTypeRenamed(sql, ctx, before, after) };
  });
  if (defaultSql === undefined) return { ...domain, checks };
  return {
    ...domain,
    checks,
    defaultSql: defaultAfter(defaultSql, [base, ...defaultTypes], before, after),
  };
}

/** Rewrites a default for the change of a type. `types` are the default's own type, followed by those that it names. */
export function defaultAfter(
  sql: string,
  types: readonly [SqlType, ...Embedded[]],
  before: SqlType,
  after: SqlType,
): string {
  const ctx = contextOf(sql, types);
  const binder = new ExpressionBinder(ctx, new Scope().in('DEFAULT expressions'));
  tryCoerce(ctx, binder.placed(parseExpression(sql)), types[0], 'assignment');
  return withTypeRenamed(sql, ctx, before, after);
}
