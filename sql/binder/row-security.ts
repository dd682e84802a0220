/**
 * Row security: binds the policies of a table for one role, as conditions over a scan of the table. The role is the user,
 * or the owner of a view; `current_user` in a policy is always the user. access-control.ts decides which of them a
 * statement needs, and puts them into its tree.
 */
import type { PolicyCheck } from '../algebra/change.ts';
import type { ScanRel } from '../algebra/rel.ts';
import { scalarKey } from '../algebra/scalar-key.ts';
import type { Scalar } from '../algebra/scalar.ts';
import type { PolicyCondition, PolicyDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { PUBLIC } from '../catalog/roles/acl.ts';
import { showsSome } from '../catalog/held-by-policies.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { PolicyCommand } from '../parser/ast-policy.ts';
import type { Expr } from '../parser/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import type { BindContext } from './bind-context.ts';
import { FALSE } from './coerce.ts';
import { implicit } from './column-reads.ts';
import { ExpressionBinder } from './expression-binder.ts';
import { and, or } from './predicates.ts';
import type { ScopeColumn } from './scope.ts';
import { Scope } from './scope.ts';

export type Command = Exclude<PolicyCommand, 'all'>;

/** The guard of a scan whose policies are not in place yet. It is recognized by its identity. */
export const NOT_YET_CHECKED: Scalar = { ...FALSE };

/** Undefined: the user sees and writes all rows. 42501 where he has asked for an error instead of some of them. */
export function policiesOn(ctx: BindContext, scan: ScanRel): TablePolicies | undefined {
  return showsSome(scan.table, ctx.rights, ctx) ? new TablePolicies(ctx, scan) : undefined;
}

export class TablePolicies {
  readonly #ctx: BindContext;
  readonly #scan: ScanRel;

  constructor(ctx: BindContext, scan: ScanRel) {
    this.#ctx = ctx;
    this.#scan = scan;
  }

  /** True for the rows that are there for all of the commands. */
  visibleTo(commands: readonly Command[]): Scalar {
    return and(distinct(commands.flatMap((each) => this.#using(each))).map((rule) => rule.scalar));
  }

  /** Of rows that are written. `isReading`: they have to be there for SELECT as well. */
  checksOf(command: 'insert' | 'update', isReading: boolean): readonly PolicyCheck[] {
    const rules = this.#rules(command, ({ check, using }) => check ?? using);
    return this.#asChecks(isReading ? [...rules, ...this.#using('select')] : rules, 'new row');
  }

  /** Of a row that ON CONFLICT DO UPDATE would change: it is an error if that is not there. */
  get checksOfOld(): readonly PolicyCheck[] {
    return this.#asChecks([...this.#using('update'), ...this.#using('select')], 'row in conflict');
  }

  /** Of a row that MERGE would change. */
  checksOfTarget(command: 'update' | 'delete'): readonly PolicyCheck[] {
    return this.#asChecks(this.#using(command), 'target row');
  }

  #using(command: Command): readonly Rule[] {
    return this.#rules(command, ({ using }) => using);
  }

  #asChecks(rules: readonly Rule[], subject: PolicyCheck['subject']): readonly PolicyCheck[] {
    const { name: table } = this.#scan.table;
    return distinct(rules).map(({ policy, scalar: condition }) => {
      return { table, policy, subject, condition };
    });
  }

  /** One for all that permit, and one for each that restricts. */
  #rules(
    command: Command,
    conditionOf: (policy: PolicyDescriptor) => PolicyCondition | undefined,
  ): readonly Rule[] {
    const permitting: Scalar[] = [];
    const restricting: Rule[] = [];
    for (const policy of this.#applying(command)) {
      const condition = conditionOf(policy);
      if (condition === undefined) continue;
      const bind = (): Scalar => bindCondition(this.#ctx, this.#scan, condition);
      // Today's data decides which rows of the past are visible.
      const scalar = implicit(this.#ctx.readingAsOf(undefined, bind));
      if (policy.isPermissive) permitting.push(scalar);
      else restricting.push({ policy: policy.name, scalar });
    }
    const scalar = permitting.length === 0 ? FALSE : or(permitting);
    return [{ policy: undefined, scalar }, ...restricting];
  }

  /** By name, as the first that is violated is reported. */
  #applying(command: Command): readonly PolicyDescriptor[] {
    const { rights } = this.#ctx;
    const { policies = [] } = this.#scan.table.rowSecurity ?? {};
    return policies
      .filter((policy) => {
        const isOfCommand = policy.command === 'all' || policy.command === command;
        const isOfUser = (role: number): boolean =>
          role === PUBLIC || rights?.hasRightsOf(role) === true;
        return isOfCommand && policy.roles.some(isOfUser);
      })
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  }
}

interface Rule {
  /** Undefined: it is that of all which permit. */
  readonly policy: string | undefined;
  readonly scalar: Scalar;
}

/** A policy for all commands says the same for each of them. */
function distinct(rules: readonly Rule[]): readonly Rule[] {
  const byKey = new Map(rules.map((rule) => [`${rule.policy} ${scalarKey(rule.scalar)}`, rule]));
  return [...byKey.values()];
}

interface Parsed {
  readonly expr: Expr;
  readonly hasQuery: boolean;
}

const parsed = new WeakMap<PolicyCondition, Parsed>();

function parsedOf(condition: PolicyCondition): Parsed {
  let known = parsed.get(condition);
  if (known === undefined) {
    const expr = parseExpression(condition.sql);
    parsed.set(condition, (known = { expr, hasQuery: hasQuery(expr) }));
  }
  return known;
}

function hasQuery(node: unknown): boolean {
  if (typeof node !== 'object' || node === null) return false;
  return (node as { kind?: unknown }).kind === 'query' || Object.values(node).some(hasQuery);
}

/** Over the columns of the scan, whatever they are called by now. */
function bindCondition(
  ctx: BindContext,
  { table, columns }: ScanRel,
  condition: PolicyCondition,
): Scalar {
  const { sql, uses } = condition;
  const { expr, hasQuery: isReading } = parsedOf(condition);
  if (isReading && ctx.policyTables.includes(table.id)) throw recursion(table);
  const own = ctx.inPolicy(table, sql, uses);
  const then = uses.find(({ relationId }) => relationId === table.id);
  const named = (then?.columns ?? []).flatMap(({ id, name }): readonly ScopeColumn[] => {
    const column = columns[table.columns.findIndex((each) => each.id === id)];
    return column === undefined ? [] : [{ name, column, tableId: 0, columnNumber: 0 }];
  });
  const tables = [{ alias: then?.name ?? table.name, schema: then?.schema, columns: named }];
  const scope = new Scope({ tables, columns: named }).in('policy expressions');
  try {
    return new ExpressionBinder(own, scope).condition(expr, 'POLICY');
  } catch (error) {
    // The statement does not have the text.
    throw error instanceof SqlError ? error.unplaced() : error;
  }
}

function recursion({ name }: TableDescriptor): SqlError {
  return new SqlError(
    SQLSTATE.INVALID_OBJECT_DEFINITION,
    `infinite recursion detected in policy for relation "${name}"`,
  );
}
