/**
 * Row security: binds the policies of a table for one role, as conditions over a scan of the table. The role is the
 * user or the owner of a view, but `current_user` in a policy is always the user. access-control.ts decides which
 * conditions a statement needs and adds them to its tree.
 */
import type { Command, TablePolicies } from './access-log.ts';
import type { PolicyCheck } from '../../algebra/change.ts';
import type { ScanRel } from '../../algebra/rel.ts';
import { scalarKey } from '../../algebra/scalar-key.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type {
  PolicyCondition,
  PolicyDescriptor,
  TableDescriptor,
} from '../../catalog/descriptors.ts';
import { PUBLIC } from '../../catalog/roles/acl.ts';
import {
  doPoliciesApply,
  isFilteredByRowSecurity,
  pastPoliciesOf,
} from '../../catalog/tables/row-security.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Expr } from '../../parser/ast/ast.ts';
import { parseExpression } from '../../parser/parse.ts';
import type { BindContext } from '../bind-context.ts';
import { FALSE } from '../expressions/coerce.ts';
import { implicit } from './column-reads.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import { and, or } from '../expressions/predicates.ts';
import type { ScopeColumn } from '../scope.ts';
import { Scope } from '../scope.ts';
import { hasQuery } from '../../parser/ast/nodes.ts';
import { must } from '../../../base/assert.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import {
  callsChangedFunction,
  deniedThen,
  hasInquiry,
  pastOf,
} from '../../catalog/roles/past-privileges.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';

/**
 * Placeholder guard of a scan whose policies have not been added yet. It rejects every row, and is recognized by object
 * identity.
 */
export const NOT_YET_CHECKED: Scalar = { ...FALSE };

type TableColumns = Pick<ScanRel, 'table' | 'columns'>;

/**
 * Returns undefined if row security does not restrict the role on this table. Fails with 42501 if it does and
 * `row_security` is off.
 */
export function policiesOn(ctx: BindContext, scan: TableColumns): TablePolicies | undefined {
  return isFilteredByRowSecurity(scan.table, ctx.privileges, ctx)
    ? new BoundPolicies(ctx, scan)
    : undefined;
}

class BoundPolicies implements TablePolicies {
  readonly #ctx: BindContext;
  readonly #scan: TableColumns;
  /** The scan's AS OF SYSTEM TIME clause. Policies are bound after it has ended. */
  readonly #asOf: number | undefined;

  constructor(ctx: BindContext, scan: TableColumns) {
    this.#ctx = ctx;
    this.#scan = scan;
    this.#asOf = ctx.asOf;
  }

  visibleTo(commands: readonly Command[]): Scalar {
    const rules = commands.flatMap((each) => [
      ...this.#using(each),
      ...this.#ctx.readingAsOf(this.#asOf, () => this.#pastUsing(each)),
    ]);
    return and(distinct(rules).map((rule) => rule.scalar));
  }

  /** ACCESS-2: a historical read must also pass the policies of its time, which read the data of that time. */
  #pastUsing(command: Command): readonly Rule[] {
    const ctx = this.#ctx;
    const { table } = this.#scan;
    const then = pastPoliciesOf(table, ctx.privileges);
    if (then === undefined) return [];
    const past = must(pastOf(table));
    const refuse = (detail: string): Error =>
      deniedThen(past, permissionDenied('table', table.name), detail);
    if (!past.isHistorical) {
      // Any other transaction has the current policies, because it aborts if they have changed.
      if (doPoliciesApply(table, ctx.privileges) && this.#filtersAlike(then.privileges, command))
        return [];
      throw refuse('');
    }
    return rulesOf(applicablePolicies(then.table, then.privileges, command), ({ using }) => {
      if (using === undefined) return undefined;
      const { sql, uses } = using;
      if (callsChangedFunction(using, past, ctx.caller, ctx.catalog))
        throw refuse(
          'A function in a policy of the requested time may have changed its result since.',
        );
      return implicit(bindCondition(ctx.inPastPolicy(sql, uses), this.#scan, using));
    });
  }

  /** Returns false if the policies may pass other rows for the role's current memberships than for those of `then`. */
  #filtersAlike(then: RolePrivileges, command: Command): boolean {
    const { privileges, catalog } = this.#ctx;
    if (then.hasSameMemberships(must(privileges))) return true;
    const { table } = this.#scan;
    const before = applicablePolicies(table, then, command);
    const now = applicablePolicies(table, privileges, command);
    if (before.length !== now.length || before.some((policy, i) => policy !== now[i])) return false;
    // A function or a view could ask for memberships too.
    const isPlain = ({ sql, uses }: PolicyCondition): boolean =>
      !hasInquiry(sql) &&
      uses.every(({ relationId }) => catalog.byId(relationId)?.kind === 'table');
    return now.every(({ using }) => using === undefined || isPlain(using));
  }

  checksOf(command: 'insert' | 'update', isReading: boolean): readonly PolicyCheck[] {
    const rules = this.#rules(command, ({ check, using }) => check ?? using);
    return this.#asChecks(isReading ? [...rules, ...this.#using('select')] : rules, 'new row');
  }

  get checksOfOld(): readonly PolicyCheck[] {
    return this.#asChecks([...this.#using('update'), ...this.#using('select')], 'row in conflict');
  }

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

  /** Returns the rules of the current policies. */
  #rules(
    command: Command,
    conditionOf: (policy: PolicyDescriptor) => PolicyCondition | undefined,
  ): readonly Rule[] {
    const ctx = this.#ctx;
    const { table } = this.#scan;
    if (!doPoliciesApply(table, ctx.privileges)) return [];
    return rulesOf(applicablePolicies(table, ctx.privileges, command), (policy) => {
      const condition = conditionOf(policy);
      if (condition === undefined) return undefined;
      if (parsedOf(condition).hasQuery && ctx.policyTables.includes(table.id))
        throw recursion(table);
      const bind = (): Scalar =>
        bindCondition(ctx.inPolicy(table, condition.sql, condition.uses), this.#scan, condition);
      // They read current data, even when they filter the rows of a historical read.
      return implicit(ctx.readingAsOf(undefined, bind));
    });
  }
}

/** Returns one rule that ORs all permissive policies, followed by one rule for each restrictive policy. */
function rulesOf(
  policies: readonly PolicyDescriptor[],
  bind: (policy: PolicyDescriptor) => Scalar | undefined,
): readonly Rule[] {
  const permitting: Scalar[] = [];
  const restricting: Rule[] = [];
  for (const policy of policies) {
    const scalar = bind(policy);
    if (scalar === undefined) continue;
    if (policy.isPermissive) permitting.push(scalar);
    else restricting.push({ policy: policy.name, scalar });
  }
  const scalar = permitting.length === 0 ? FALSE : or(permitting);
  return [{ policy: undefined, scalar }, ...restricting];
}

/**
 * Returns the policies that apply to the command and role. They are sorted by name, because the first violated policy
 * is reported.
 */
function applicablePolicies(
  { rowSecurity }: TableDescriptor,
  privileges: RolePrivileges | undefined,
  command: Command,
): readonly PolicyDescriptor[] {
  return (rowSecurity?.policies ?? [])
    .filter((policy) => {
      const isOfCommand = policy.command === 'all' || policy.command === command;
      const isOfUser = (role: number): boolean =>
        role === PUBLIC || privileges?.hasPrivilegesOf(role) === true;
      return isOfCommand && policy.roles.some(isOfUser);
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

interface Rule {
  /** The name of a restrictive policy, or undefined for the rule that combines the permissive policies. */
  readonly policy: string | undefined;
  readonly scalar: Scalar;
}

/** Removes duplicate rules. A FOR ALL policy yields the same rule for each command. */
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

/**
 * Binds a policy condition over the scan's columns. Columns are matched by id, because they may have been renamed since
 * the policy was stored.
 */
function bindCondition(
  own: BindContext,
  { table, columns }: TableColumns,
  condition: PolicyCondition,
): Scalar {
  const { uses } = condition;
  const { expr } = parsedOf(condition);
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
    // The error position refers to the policy's text, not to the statement, so remove it.
    throw error instanceof SqlError ? error.withoutPosition() : error;
  }
}

function recursion({ name }: TableDescriptor): SqlError {
  return new SqlError(
    SQLSTATE.INVALID_OBJECT_DEFINITION,
    `infinite recursion detected in policy for relation "${name}"`,
  );
}
