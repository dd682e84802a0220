/** Row security policies as catalog objects. */
import type { Dependency } from '../../catalog/dependencies.ts';
import { addressAt, addressOf, dependency, isSameAddress } from '../../catalog/dependencies.ts';
import type { PolicyDescriptor, RowSecurity, TableDescriptor } from '../../catalog/descriptors.ts';
import { conditionsIn } from '../../catalog/tables/row-security.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { IdMap, ObjectKind, RoleReference } from '../../ddl/object-kind.ts';
import { changePoliciesOf, policiesIn } from './policies.ts';
import type { Part } from '../common-operations.ts';
import { describeDescriptor, partOperations, withoutPart, withPart } from '../common-operations.ts';
import { onUses } from '../references.ts';
import { remapStoredSql, remapPart } from '../remap.ts';

export const POLICY_KIND: ObjectKind<Part<PolicyDescriptor>> = {
  ...partOperations(CLASS.policy, policiesIn),
  describe: (editor, { holder, part }) =>
    `policy ${part.name} on ${describeDescriptor(editor, holder)}`,
  drop: (editor, { holder, part }) =>
    changePoliciesOf(editor, holder, (all) => withoutPart(all, part.oid)),
  setComment: (editor, { holder, part }, comment) =>
    changePoliciesOf(editor, holder, (all) => withPart(all, part.oid, { comment })),
};

export function policyRoleReferences(table: TableDescriptor): RoleReference[] {
  return policiesIn(table).flatMap(({ oid, roles }) => {
    const from = addressAt('policy', table.id, oid);
    return roles.map((role) => ({ from, role, type: 'policy' }));
  });
}

export function policyReferences(table: TableDescriptor): Dependency[] {
  return policiesIn(table).flatMap((policy) => {
    const own = addressAt('policy', table.id, policy.oid);
    const named = onUses(
      own,
      conditionsIn(policy).flatMap(({ uses }) => uses),
    );
    const onTable = dependency(own, addressOf(table), 'auto');
    return [onTable, ...named.filter(({ to }) => !isSameAddress(to, onTable.to))];
  });
}

export function remapPolicies(security: RowSecurity, ids: IdMap): RowSecurity {
  const policies = security.policies.map((each) => {
    return {
      ...remapPart(each, ids),
      using: remapStoredSql(each.using, ids),
      check: remapStoredSql(each.check, ids),
    };
  });
  return { ...security, policies };
}
