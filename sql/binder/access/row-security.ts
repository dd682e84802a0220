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
import { isFilteredByRowSecurity } from '../../catalog/tables/row-security.ts';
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

  constructor(ctx: BindContext, scan: TableColumns) {
    this.#ctx = ctx;
    this.#scan = scan;
  }

  visibleTo(commands: readonly Command[]): Scalar {
    return and(distinct(commands.flatMap((each) => this.#using(each))).map((rule) => rule.scalar));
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

  /** Returns one rule that ORs all permissive policies, followed by one rule for each restrictive policy. */
  #rules(
    command: Command,
    conditionOf: (policy: PolicyDescriptor) => PolicyCondition | undefined,
  ): readonly Rule[] {
    const permitting: Scalar[] = [];
    const restricting: Rule[] = [];
    for (const policy of this.#applicablePolicies(command)) {
      const condition = conditionOf(policy);
      if (condition === undefined) continue;
      const bind = (): Scalar => bindCondition(this.#ctx, this.#scan, condition);
      // Policies read current data, even when they filter the rows of a historical read.
      const scalar = implicit(this.#ctx.readingAsOf(undefined, bind));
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
  #applicablePolicies(command: Command): readonly PolicyDescriptor[] {
    const { privileges } = this.#ctx;
    const { policies = [] } = this.#scan.table.rowSecurity ?? {};
    return policies
      .filter((policy) => {
        const isOfCommand = policy.command === 'all' || policy.command === command;
        const isOfUser = (role: number): boolean =>
          role === PUBLIC || privileges?.hasPrivilegesOf(role) === true;
        return isOfCommand && policy.roles.some(isOfUser);
      })
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  }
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
  ctx: BindContext,
  { table, columns }: TableColumns,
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
