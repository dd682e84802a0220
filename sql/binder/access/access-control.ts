/**
 * Enforces privileges and row security for every planned statement. The binder only records which relations a statement
 * names (access-log.ts). This pass derives the rest from the bound tree: the columns that are read, written and locked,
 * the privileges that they need, and the policies that guard each scan and check each written row.
 *
 * Until this pass has run, a scan of a table with policies returns no rows (`NOT_YET_CHECKED`).
 */
import { must } from '../../../base/assert.ts';
import type { Change, MergeStep, PolicyCheck } from '../../algebra/change.ts';
import { stepsOfChange } from '../../algebra/change-parts.ts';
import type { Rel, RelColumn, ScanRel } from '../../algebra/rel.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import { mapInputs, mapScalars, relsIn, rewriteScalar } from '../../algebra/walk.ts';
import { usedOrdinals } from '../../catalog/tables/index-parts.ts';
import { requirePrivilege } from '../../catalog/roles/relation-privileges.ts';
import { requireStillExists } from '../../catalog/roles/snapshot-privileges.ts';
import type { RelationAccess, TablePolicies, Command } from './access-log.ts';
import type { BindContext } from '../bind-context.ts';
import { TRUE } from '../expressions/coerce.ts';
import { addQueryReads, addScalarReads } from './column-reads.ts';
import { NOT_YET_CHECKED } from './row-security.ts';

/**
 * Checks privileges and returns the tree with row security policies applied. Throws 42501 for the first relation on
 * which a privilege is missing.
 */
export function withAccessControl(ctx: BindContext, rel: Rel): Rel {
  const control = new AccessControl(ctx.accesses);
  const isUnlimited = ctx.accesses.every(({ privileges }) => privileges === undefined);
  const secured = isUnlimited ? rel : control.secure(rel);
  control.checkPrivileges();
  return secured;
}

/**
 * A required privilege, identified by its ACL letter. If `columns` is empty, having the privilege on any column is
 * enough.
 */
interface RequiredPrivilege {
  readonly letter: 'a' | 'r' | 'w' | 'd';
  readonly columns: readonly RelColumn[];
}

class AccessControl {
  /** The relations that the statement names. The list grows during this pass, because policies name relations too. */
  readonly #accesses: readonly RelationAccess[];
  readonly #reads = new Set<ColumnId>();
  /** Privileges required on each relation, in addition to SELECT on the columns that are read. */
  readonly #needs = new Map<RelationAccess, RequiredPrivilege[]>();
  /** The command, other than SELECT, whose policies also guard a relation's scan. */
  readonly #commands = new Map<RelationAccess, Command>();
  /** Cached guard of each scan. A subquery may occur twice in the tree, and both copies must have the same guard. */
  readonly #guards = new Map<RelationAccess, Scalar>();

  constructor(accesses: readonly RelationAccess[]) {
    this.#accesses = accesses;
  }

  secure(rel: Rel): Rel {
    addQueryReads(rel, this.#reads);
    this.#noteWrites(rel);
    const hasPolicies = this.#accesses.some(({ policies }) => policies !== undefined);
    return hasPolicies ? this.#withPolicies(rel) : rel;
  }

  checkPrivileges(): void {
    for (const access of this.#accesses) {
      const { relation, privileges, columns } = access;
      requireStillExists(relation, access.scan?.tree);
      if (privileges === undefined) continue;
      if (this.#isRead(access))
        requirePrivilege(privileges, relation, 'r', this.#namesRead(access));
      for (const need of this.#needs.get(access) ?? []) {
        const matching = columns.filter(({ column }) =>
          need.columns.some(({ id }) => id === column.id),
        );
        const names = matching.map(({ name }) => name);
        requirePrivilege(privileges, relation, need.letter, names);
      }
    }
  }

  /* ---------- privileges ---------- */

  #noteWrites(rel: Rel): void {
    for (const part of relsIn(rel)) {
      if (part.kind === 'change') this.#noteChange(part.change);
      if (part.kind !== 'lock') continue;
      for (const { keyColumn } of part.targets) {
        const access = this.#accessOf(keyColumn);
        if (access.isTarget) continue;
        this.#require(access, { letter: 'w', columns: [] });
        this.#commands.set(access, 'update');
      }
    }
  }

  #noteChange(change: Change): void {
    const access = this.#targetOf(change);
    const { columns } = must(access.scan);
    for (const { column, of } of change.outcome?.old ?? [])
      if (this.#reads.has(column.id)) this.#reads.add(of.id);
    for (const step of stepsOfChange(change)) this.#require(access, privilegeFor(step, columns));
    if (change.kind === 'update' || change.kind === 'delete')
      this.#commands.set(access, change.kind);
    if (change.kind !== 'insert') return;
    // ON CONFLICT reads the key of its arbiter index.
    const { table, onConflict } = change;
    for (const index of [table.primary, ...table.indexes]) {
      if (onConflict?.arbiters?.has(index.id) !== true) continue;
      const read = usedOrdinals(table, index).map((ordinal) => must(columns[ordinal]));
      this.#require(access, { letter: 'r', columns: read });
    }
  }

  /** Requires a privilege on the relation and on every view through which it is accessed. */
  #require(access: RelationAccess, need: RequiredPrivilege): void {
    this.#needs.set(access, [...(this.#needs.get(access) ?? []), need]);
    if (access.through !== undefined) this.#require(access.through, need);
  }

  /** Returns true if the access needs the SELECT privilege, in which case the SELECT policies apply too. */
  #isRead(access: RelationAccess): boolean {
    if (!access.isTarget) return true;
    if (access.through !== undefined) return this.#isRead(access.through);
    const isNeeded = this.#needs.get(access)?.some(({ letter }) => letter === 'r') === true;
    return isNeeded || this.#namesRead(access).length > 0;
  }

  #namesRead({ columns, named }: RelationAccess): readonly string[] {
    const read = columns.filter(({ column: { id } }) => this.#reads.has(id) || named.has(id));
    return read.map(({ name }) => name);
  }

  #accessOf({ id }: RelColumn): RelationAccess {
    const access = this.#accesses.find(({ scan }) => scan?.keyColumn.id === id);
    return must(access, 'the scan is missing from the access log');
  }

  #targetOf(change: Change): RelationAccess {
    if (change.kind !== 'insert') return this.#accessOf(change.scan.keyColumn);
    const access = this.#accesses.find(({ scan }) => scan?.columns === change.columns);
    return must(access, 'the write target is missing from the access log');
  }

  /* ---------- policies ---------- */

  readonly #withPolicies = (given: Rel): Rel => {
    const rel = mapScalars(mapInputs(given, this.#withPolicies), (scalar) =>
      rewriteScalar(scalar, () => undefined, this.#withPolicies),
    );
    if (rel.kind === 'scan') return this.#guarded(rel);
    return rel.kind === 'change' ? { ...rel, change: this.#checked(rel.change) } : rel;
  };

  /**
   * Applies access control to a policy condition. Its subqueries need privileges and may have policies of their own.
   */
  #secureCondition(condition: Scalar): Scalar {
    addScalarReads(condition, this.#reads);
    return rewriteScalar(
      condition,
      () => undefined,
      (query) => {
        this.#noteWrites(query);
        return this.#withPolicies(query);
      },
    );
  }

  #guarded(scan: ScanRel): ScanRel {
    const access = this.#accessOf(scan.keyColumn);
    if (access.policies === undefined) return scan;
    const policy = this.#guards.get(access) ?? this.#guardOf(access, access.policies);
    this.#guards.set(access, policy);
    const replace = (part: Scalar): Scalar | undefined =>
      part === NOT_YET_CHECKED ? policy : undefined;
    const guard = rewriteScalar(must(scan.guard), replace);
    if (this.#commands.has(access) || this.#isRead(access)) return { ...scan, guard };
    return { ...scan, guard, restriction: { ...must(scan.restriction), policyRole: undefined } };
  }

  #guardOf(access: RelationAccess, policies: TablePolicies): Scalar {
    const command = this.#commands.get(access);
    const commands: Command[] = command === undefined ? [] : [command];
    if (this.#isRead(access)) commands.push('select');
    // The list is empty for a MERGE that reads no target column. Such a MERGE has no guard on its scan, and checks each
    // row that it changes instead.
    return commands.length === 0 ? TRUE : this.#secureCondition(policies.visibleTo(commands));
  }

  /** Adds row security checks to a change. They go before the view checks that the binder has already added. */
  #checked(change: Change): Change {
    const access = this.#targetOf(change);
    const { policies } = access;
    if (policies === undefined) return change;
    const isRead = this.#isRead(access);
    const before = (own: readonly PolicyCheck[], views: readonly PolicyCheck[]): PolicyCheck[] => [
      ...own.map((check) => ({ ...check, condition: this.#secureCondition(check.condition) })),
      ...views,
    ];
    switch (change.kind) {
      case 'delete':
        return change;
      case 'update': {
        const own = policies.checksOf('update', isRead);
        return { ...change, policyChecks: before(own, change.policyChecks) };
      }
      case 'insert': {
        const { onConflict } = change;
        const policyChecks = before(policies.checksOf('insert', isRead), change.policyChecks);
        if (onConflict?.update === undefined) return { ...change, policyChecks };
        const own = [...policies.checksOfOld, ...policies.checksOf('update', true)];
        const checks = before(own, onConflict.update.policyChecks);
        const update = { ...onConflict.update, policyChecks: checks };
        return { ...change, policyChecks, onConflict: { ...onConflict, update } };
      }
      case 'merge': {
        const cases = change.cases.map((rule) => {
          // An inserted row must be visible only if it is returned.
          const isShown = rule.action.kind !== 'insert' || change.returning !== undefined;
          const own = checksOfStep(policies, rule.action, isRead && isShown);
          return { ...rule, policyChecks: before(own, rule.policyChecks) };
        });
        return { ...change, cases };
      }
    }
  }
}

/** Returns the privilege that one kind of write requires. `columns` has all columns of the target table, by ordinal. */
function privilegeFor(step: MergeStep, columns: readonly RelColumn[]): RequiredPrivilege {
  switch (step.kind) {
    case 'nothing':
      return { letter: 'r', columns: [] };
    case 'delete':
      return { letter: 'd', columns: [] };
    case 'insert':
      return { letter: 'a', columns: step.listed.map((ordinal) => must(columns[ordinal])) };
    case 'update': {
      const set = step.set.filter(({ origin }) => origin !== 'generated');
      return { letter: 'w', columns: set.map(({ ordinal }) => must(columns[ordinal])) };
    }
  }
}

function checksOfStep(
  policies: TablePolicies,
  { kind }: MergeStep,
  isRead: boolean,
): readonly PolicyCheck[] {
  switch (kind) {
    case 'nothing':
      return [];
    case 'delete':
      return policies.checksOfTarget(kind);
    case 'insert':
      return policies.checksOf(kind, isRead);
    case 'update':
      return [...policies.checksOfTarget(kind), ...policies.checksOf(kind, isRead)];
  }
}
