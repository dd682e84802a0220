/** CREATE, ALTER and DROP POLICY. */
import type { Steps } from '../../../base/steps.ts';
import type { Address } from '../../catalog/dependencies.ts';
import { addressAt } from '../../catalog/dependencies.ts';
import type { Descriptor, PolicyDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { PUBLIC } from '../../catalog/roles/acl.ts';
import { roleWithOid } from '../../catalog/roles/role-privileges.ts';
import { NO_ROW_SECURITY, storedRowSecurity } from '../../catalog/tables/row-security.ts';
import { systemRelationInPath } from '../../catalog/system/system-table.ts';
import type { TableBuilder } from '../../catalog/tables/table-builder.ts';
import { dropAll } from '../../ddl/drop.ts';
import { SqlError, syntaxError, undefinedTable } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { withPart } from '../common-operations.ts';
import type {
  AlterPolicy,
  CreatePolicy,
  DropPolicy,
  PolicyCommand,
  PolicyStatement,
} from '../../parser/ast/ast-policy.ts';
import type { AlterTableAction } from '../../parser/ast/ast-schema.ts';
import type { QualifiedName } from '../../parser/ast/ast.ts';
import { changeTable } from '../table/partitions/inheritance-links.ts';
import { withNamesInTxn } from '../../ddl/names/names-in-txn.ts';
import { requireRole } from '../../ddl/names/role-names.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { writtenName } from '../../ddl/names/schema-names.ts';

type Conditions = Pick<PolicyDescriptor, 'using' | 'check'>;

export function changePolicies(editor: SchemaEditor, statement: PolicyStatement): Steps<void> {
  switch (statement.kind) {
    case 'create policy':
      return createPolicy(editor, statement);
    case 'alter policy':
      return alterPolicy(editor, statement);
    case 'drop policy':
      return dropPolicy(editor, statement);
  }
}

function* createPolicy(editor: SchemaEditor, statement: CreatePolicy): Steps<void> {
  const { command, isPermissive, using, check } = statement;
  const name = statement.name.name;
  if (check !== undefined && (command === 'select' || command === 'delete')) {
    throw syntaxError('WITH CHECK cannot be applied to SELECT or DELETE');
  }
  if (using !== undefined && command === 'insert') {
    throw syntaxError('only WITH CHECK expression allowed for INSERT');
  }
  const roles = (yield* rolesOf(editor, statement)) ?? [PUBLIC];
  const table = yield* requireOwnedTable(editor, statement.table);
  const conditions = yield* conditionsOf(editor, table, statement);
  requireFreePolicyName(table, name);
  yield* changePoliciesOf(editor, table, (all) => [
    ...all,
    { name, isPermissive, command, roles, ...conditions },
  ]);
}

function* alterPolicy(editor: SchemaEditor, statement: AlterPolicy): Steps<void> {
  const roles = yield* rolesOf(editor, statement);
  const table = yield* requireOwnedTable(editor, statement.table);
  const { newName } = statement;
  if (newName !== undefined) requireFreePolicyName(table, newName.name);
  const conditions = yield* conditionsOf(editor, table, statement);
  const policy = requirePolicy(table, statement.name.name);
  checkClausesForCommand(policy.command, conditions);
  yield* changePoliciesOf(editor, table, (all) =>
    withPart(all, policy.oid, {
      name: newName?.name ?? policy.name,
      roles: roles ?? policy.roles,
      ...conditions,
    }),
  );
}

function checkClausesForCommand(command: PolicyCommand, { using, check }: Conditions): void {
  if (check !== undefined && (command === 'select' || command === 'delete')) {
    throw syntaxError('only USING expression allowed for SELECT, DELETE');
  }
  if (using !== undefined && command === 'insert') {
    throw syntaxError('only WITH CHECK expression allowed for INSERT');
  }
}

function* dropPolicy(editor: SchemaEditor, statement: DropPolicy): Steps<void> {
  const { name, table: on, ifExists } = statement;
  const found = yield* editor.find(on);
  if (found === undefined && ifExists) {
    editor.ports.notice('00000', `relation "${writtenName(on)}" does not exist, skipping`);
    return;
  }
  const table = yield* requireTable(editor, on);
  if (ifExists && !policiesIn(table).some((policy) => policy.name === name.name)) {
    const what = `policy "${name.name}" for relation "${on.name}"`;
    editor.ports.notice('00000', `${what} does not exist, skipping`);
    return;
  }
  yield* dropAll(editor, [yield* policyAddress(editor, on, name.name)], { cascade: false });
}

/** Resolves a policy, and checks that the user owns its table. */
export function* policyAddress(
  editor: SchemaEditor,
  on: QualifiedName,
  name: string,
): Steps<Address> {
  const table = yield* requireTable(editor, on);
  const { oid } = requirePolicy(table, name);
  yield* editor.requireOwner(table, { kind: 'relation', name: table.name });
  return addressAt('policy', table.id, oid);
}

/** Applies ALTER TABLE ... ENABLE, DISABLE, FORCE or NO FORCE ROW LEVEL SECURITY. */
export function changeRowSecurity(
  builder: TableBuilder,
  { change }: Extract<AlterTableAction, { kind: 'row security' }>,
): void {
  const before = builder.rowSecurity ?? NO_ROW_SECURITY;
  const isOn = change === 'enable' || change === 'force';
  const isAboutForce = change === 'force' || change === 'no force';
  builder.rowSecurity = storedRowSecurity({
    ...before,
    ...(isAboutForce ? { isForced: isOn } : { isEnabled: isOn }),
  });
}

// -- helpers ----------------------------------------------------------------------------------------------------------

/** Resolves the roles of the TO clause to OIDs. Returns undefined if the statement has no TO clause. */
function* rolesOf(
  editor: SchemaEditor,
  { roles: specs }: CreatePolicy | AlterPolicy,
): Steps<readonly number[] | undefined> {
  if (specs === undefined) return undefined;
  if (specs.some(({ name }) => name === 'public')) {
    if (specs.length > 1) {
      const hint = 'All roles are members of the PUBLIC role.';
      const message = 'ignoring specified roles other than PUBLIC';
      editor.ports.warn(SQLSTATE.INVALID_PARAMETER_VALUE, message, hint);
    }
    return [PUBLIC];
  }
  const roles = yield* editor.newestRoles();
  return specs.map((spec) => requireRole(editor, roles, spec).oid);
}

function* requireTable(editor: SchemaEditor, name: QualifiedName): Steps<TableDescriptor> {
  const system = systemRelationInPath(editor.ports.searchPath, name.schema, name.name);
  if (system !== undefined) {
    yield* editor.requireOwner(system);
    const message = `permission denied: "${name.name}" is a system catalog`;
    throw new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, message);
  }
  const found = yield* editor.find(name);
  if (found === undefined)
    throw yield* editor.notFoundError(name, undefinedTable(writtenName(name)));
  if (found.kind === 'table' && found.descriptor.kind === 'table') return found.descriptor;
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${name.name}" is not a table`);
}

function* requireOwnedTable(editor: SchemaEditor, name: QualifiedName): Steps<TableDescriptor> {
  const table = yield* requireTable(editor, name);
  yield* editor.requireOwner(table);
  return table;
}

export function policiesIn(holder: Descriptor): readonly PolicyDescriptor[] {
  return holder.kind === 'table' ? (holder.rowSecurity?.policies ?? []) : [];
}

function requirePolicy(table: TableDescriptor, name: string): PolicyDescriptor {
  const found = policiesIn(table).find((policy) => policy.name === name);
  if (found !== undefined) return found;
  const message = `policy "${name}" for table "${table.name}" does not exist`;
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
}

function requireFreePolicyName(table: TableDescriptor, name: string): void {
  if (!policiesIn(table).some((policy) => policy.name === name)) return;
  const message = `policy "${name}" for table "${table.name}" already exists`;
  throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
}

function* conditionsOf(
  editor: SchemaEditor,
  table: TableDescriptor,
  { using, check }: CreatePolicy | AlterPolicy,
): Steps<Conditions> {
  const { expressions } = editor.ports;
  return yield* withNamesInTxn(editor, (names) => ({
    ...(using !== undefined && { using: expressions.policyCondition(using, table, names) }),
    ...(check !== undefined && { check: expressions.policyCondition(check, table, names) }),
  }));
}

export function changePoliciesOf(
  editor: SchemaEditor,
  { id }: Descriptor,
  change: (policies: readonly PolicyDescriptor[]) => readonly PolicyDescriptor[],
): Steps<void> {
  return changeTable(editor, id, (builder) => {
    const before = builder.rowSecurity ?? NO_ROW_SECURITY;
    builder.rowSecurity = storedRowSecurity({ ...before, policies: change(before.policies) });
  });
}

/** Removes a role from a table's policies if the user owns the table. A policy with no roles left is dropped. */
export function* removeRoleFromPolicies(
  editor: SchemaEditor,
  table: TableDescriptor,
  role: number,
): Steps<void> {
  const policies = policiesIn(table);
  if (!policies.some(({ roles }) => roles.includes(role))) return;
  if (!(yield* editor.userPrivileges()).owns(table)) {
    const roleName = roleWithOid(yield* editor.ports.catalog.roles(), role)?.name ?? '';
    for (const { name } of policies.filter(({ roles }) => roles.includes(role))) {
      const message = `role "${roleName}" could not be removed from policy "${name}" for table "${table.name}"`;
      editor.ports.warn(SQLSTATE.PRIVILEGE_NOT_REVOKED, message);
    }
    return;
  }
  const left = policies.flatMap((policy) => {
    const roles = policy.roles.filter((each) => each !== role);
    return roles.length === 0 ? [] : [{ ...policy, roles }];
  });
  yield* changePoliciesOf(editor, table, () => left);
}
