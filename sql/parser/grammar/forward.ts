/**
 * Forward declarations of rules. SQL is recursive: a query contains expressions, and an expression can contain a query.
 * Modules cannot use each other in a cycle, so the lower module calls such a rule through this table, and the module
 * that defines the rule assigns it here.
 */
import type { Delete, Insert, Merge, Update } from '../ast/ast-change.ts';
import type { Expr, Query, QueryBody, WithClause } from '../ast/ast.ts';
import type { Rule } from './parser.ts';

interface ForwardRules {
  expressionList: Rule<Expr[]>;
  operand: Rule<Expr, [isRestricted: boolean]>;
  query: Rule<Query, [isFollowed?: boolean]>;
  queryAfter: Rule<Query, [first: QueryBody, withClause: WithClause | undefined, position: number]>;
  insert: Rule<Insert, [withClause: WithClause | undefined]>;
  update: Rule<Update, [withClause: WithClause | undefined]>;
  delete: Rule<Delete, [withClause: WithClause | undefined]>;
  merge: Rule<Merge, [withClause: WithClause | undefined]>;
}

export function forwardGrammar(): ForwardRules {
  return {
    expressionList: unassigned,
    operand: unassigned,
    query: unassigned,
    queryAfter: unassigned,
    insert: unassigned,
    update: unassigned,
    delete: unassigned,
    merge: unassigned,
  };
}

function unassigned(): never {
  throw new Error('no grammar module assigned this forward rule');
}
