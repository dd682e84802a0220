/**
 * The locks that make up a turn (turns.ts). There is one key for each role, and one for each pair of roles. To use a
 * serial table, a transaction locks the key of its session's role, and then the key that this role shares with each
 * other role that has a privilege on the table.
 *
 * So any two users of a table exclude each other, and a role never waits for one with which it shares no table. Two
 * roles have only one key in common, so they cannot deadlock, in whatever order they use their tables. Three can, but
 * only across tables that are granted to different roles.
 */
import { encodeId } from '../../../base/kv/keyspace.ts';
import type { Key } from '../../../base/span.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { PUBLIC } from '../../catalog/roles/acl.ts';
import { ownerOf, privilegesOfRole } from '../../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP, READ_ALL_DATA, WRITE_ALL_DATA } from '../../catalog/roles/roles-descriptor.ts';
import { FIRST_OBJECT_ID, TURNS_PREFIX } from '../../catalog/store/catalog-keys.ts';

const knownUsers = new WeakMap<
  TableDescriptor,
  { readonly roles: RolesDescriptor; readonly users: readonly number[] }
>();

/** Returns the roles that have a privilege on the table, or can assume one. `BOOTSTRAP` stands for all superusers. */
export function usersOf(table: TableDescriptor, roles: RolesDescriptor): readonly number[] {
  const known = knownUsers.get(table);
  if (known?.roles === roles) return known.users;
  const grantees = [table, ...table.columns].flatMap(({ acl = [] }) =>
    acl.map(({ grantee }) => grantee),
  );
  const superusers = roles.roles.filter((role) => role.isSuperuser).map(({ oid }) => oid);
  const holders = [...grantees, ...superusers, ownerOf(table), READ_ALL_DATA, WRITE_ALL_DATA];
  const users = [BOOTSTRAP];
  for (const { oid, isSuperuser } of roles.roles) {
    if (isSuperuser || oid < FIRST_OBJECT_ID) continue;
    const privileges = privilegesOfRole(roles, oid);
    if (holders.some((holder) => holder === PUBLIC || privileges.reaches(holder))) users.push(oid);
  }
  knownUsers.set(table, { roles, users });
  return users;
}

/** Keys are locked in their order, in which those of single roles come first. */
export function turnKey(database: number, role: number, other: number): Key {
  const pair = encodeId(Math.abs(role - other)) + encodeId(Math.min(role, other));
  return (TURNS_PREFIX + encodeId(database) + pair) as Key;
}
