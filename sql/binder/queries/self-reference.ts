/**
 * Analyzes WITH RECURSIVE on the syntax tree, before binding: which CTEs refer to each other, and whether a
 * self-reference is in a legal place.
 */
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CommonTableExpr, QueryBody, WithClause } from '../../parser/ast/ast.ts';
import type { BindContext } from '../bind-context.ts';

interface Node {
  readonly kind?: unknown;
}

interface Reference {
  readonly position: number;
  /**
   * The enclosing construct that makes a recursive reference illegal, such as `a subquery`. Undefined if the reference
   * is legal.
   */
  readonly place: string | undefined;
}

export function readsItself({ name, statement }: CommonTableExpr): boolean {
  return referencesIn(statement, name).length > 0;
}

/**
 * Sorts the CTEs into dependency order, because with RECURSIVE a CTE may read later ones. Mutually recursive CTEs are
 * omitted.
 */
export function inDependencyOrder({ recursive, ctes }: WithClause): typeof ctes {
  if (!recursive) return ctes;
  const ordered: CommonTableExpr[] = [];
  let left = [...ctes];
  while (left.length > 0) {
    const next = left.find(({ statement }, i) => {
      return !left.some(({ name }, j) => i !== j && referencesIn(statement, name).length > 0);
    });
    if (next === undefined) break;
    ordered.push(next);
    left = left.filter((each) => each !== next);
  }
  return ordered;
}

/**
 * Checks that the recursive term refers to the CTE at most once, and not in a subquery, the nullable side of an outer
 * join or a disallowed set operation.
 */
export function checkReference(ctx: BindContext, name: string, step: QueryBody): void {
  const [first, second] = referencesIn(step, name);
  const fail = (where: string, position: number): Error => {
    const message = `recursive reference to query "${name}" must not appear ${where}`;
    return ctx.error(SQLSTATE.INVALID_RECURSION, message, position);
  };
  if (first?.place !== undefined) throw fail(`within ${first.place}`, first.position);
  if (second !== undefined) throw fail('more than once', second.position);
}

const SUBQUERIES = new Set(['exists', 'scalar subquery', 'array subquery', 'in subquery']);

/**
 * Finds the references to the relation `name` in a syntax tree. Skips subtrees in which an inner WITH shadows the name.
 */
function referencesIn(root: unknown, name: string): readonly Reference[] {
  const found: Reference[] = [];
  const visitAll = (nodes: readonly unknown[], place: string | undefined): void => {
    for (const each of nodes) visit(each, place);
  };
  const visit = (node: unknown, place: string | undefined): void => {
    if (typeof node !== 'object' || node === null) return;
    const { kind } = node as Node;
    if (kind === 'table ref') {
      const table = node as { readonly name: { readonly schema?: string; readonly name: string } };
      const { position } = node as Reference;
      const isIt = table.name.schema === undefined && table.name.name === name;
      if (isIt) found.push({ position, place });
      return;
    }
    if (kind === 'join') {
      const { joinType, left, right, on } = node as Readonly<Record<string, unknown>>;
      const isOptional = (side: string): boolean => joinType === side || joinType === 'full';
      visit(left, isOptional('right') ? 'an outer join' : place);
      visit(right, isOptional('left') ? 'an outer join' : place);
      visit(on, place);
      return;
    }
    if (kind === 'set operation') {
      const { operator, left, right, all } = node as Readonly<Record<string, unknown>>;
      const what = String(operator).toUpperCase();
      const isCounted = all === true && operator !== 'union';
      visit(left, isCounted ? what : place);
      visit(right, isCounted || operator === 'except' ? what : place);
      return;
    }
    // Arrays have a method named `with`, so read the property only from syntax nodes.
    const clause = kind === undefined ? undefined : (node as { readonly with?: WithClause }).with;
    if (clause?.ctes.some((cte) => cte.name === name) === true) return;
    const isSubquery = SUBQUERIES.has(String(kind)) || kind === 'quantified';
    visitAll(Object.values(node), isSubquery ? 'a subquery' : place);
  };
  visit(root, undefined);
  return found;
}
