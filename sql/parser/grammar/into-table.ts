/** Rewrites a top-level `SELECT ... INTO t` to `CREATE TABLE t AS SELECT ...`. */
import type { RowStatement } from '../ast/ast-change.ts';
import type { CreateTableAs } from '../ast/ast-schema.ts';
import type { IntoTable, Query, QueryBody } from '../ast/ast.ts';

export function intoTable(statement: Query | RowStatement): Query | RowStatement | CreateTableAs {
  if (statement.kind !== 'query') return statement;
  const { into, body } = withoutTarget(statement.body);
  if (into === undefined) return statement;
  const { name, persistence } = into;
  return {
    kind: 'create table as',
    name,
    ifNotExists: false,
    persistence,
    columns: [],
    query: { ...statement, body },
    withData: true,
    isSelectInto: true,
    storage: [],
    position: statement.position,
  };
}

/**
 * Removes the INTO clause from a query body and returns both. In a set operation, the clause is in the leftmost SELECT.
 */
function withoutTarget(body: QueryBody): { into: IntoTable | undefined; body: QueryBody } {
  if (body.kind === 'select') {
    const { into, ...select } = body;
    return { into, body: into === undefined ? body : select };
  }
  if (body.kind !== 'set operation') return { into: undefined, body };
  const left = withoutTarget(body.left);
  return { into: left.into, body: left.into === undefined ? body : { ...body, left: left.body } };
}
