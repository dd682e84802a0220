/**
 * Translates the roles that the objects of a backup name. A role may be missing in the target. The restoring user then
 * owns its objects, and no other role may gain a privilege through that:
 *
 * - Privileges that were granted to or by the role are dropped.
 * - A permissive policy no longer names the role. A restrictive policy names the role's members instead.
 * - Its views and SECURITY DEFINER functions run with the privileges of their user, not with those of a superuser.
 * - Its materialized views lose their grants, because a refresh always runs with the privileges of the owner.
 */
import type { Ownable, PolicyDescriptor } from '../catalog/descriptors.ts';
import type { Acl } from '../catalog/roles/acl.ts';
import { withNewOwner } from '../catalog/roles/acl.ts';
import type { Owned } from '../catalog/roles/role-privileges.ts';
import { ownerOf, roleWithOid } from '../catalog/roles/role-privileges.ts';
import type {
  DatabaseParts,
  RoleSettings,
  RolesDescriptor,
} from '../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP } from '../catalog/roles/roles-descriptor.ts';
import { FIRST_OBJECT_ID } from '../catalog/store/catalog-keys.ts';
import { materializedOf } from '../catalog/tables/table-kinds.ts';
import type { IdMap } from '../ddl/object-kind.ts';
import type { LocalDescriptor } from '../objects/database/contents.ts';
import { mapNodes } from '../catalog/store/descriptor-nodes.ts';
import type { Restore } from './restore-plan.ts';

/**
 * Matches the roles of the backup with the live roles of the same names. An ordinary role never matches the bootstrap
 * superuser, because its views and SECURITY DEFINER functions would then run as a superuser.
 */
export function rolesByName(restore: Restore, live: RolesDescriptor, user: number): RoleMap {
  const ordinary = live.roles.filter(({ oid }) => oid >= FIRST_OBJECT_ID);
  const byName = new Map(ordinary.map(({ name, oid }) => [name, oid]));
  const oids = new Map<number, number>();
  for (const { name, oid } of restore.cluster.roles.roles) {
    const found = byName.get(name);
    if (found !== undefined) oids.set(oid, found);
  }
  return new RoleMap(restore, oids, user, { bootstrapName: roleWithOid(live, BOOTSTRAP)?.name });
}

interface Superusers {
  /** The name of the target's bootstrap superuser. */
  readonly bootstrapName?: string | undefined;
  /** The roles of the backup that gain a superuser's access (cluster-roles.ts). Their objects must not pass it on. */
  readonly promoted?: ReadonlySet<number>;
}

export class RoleMap {
  readonly #restore: Restore;
  readonly #oids: ReadonlyMap<number, number>;
  readonly #user: number;
  readonly #superusers: Superusers;

  /** `oids` maps the OIDs in the backup to those in the target. Predefined roles and PUBLIC need no entry. */
  constructor(
    restore: Restore,
    oids: ReadonlyMap<number, number>,
    user: number,
    superusers: Superusers,
  ) {
    this.#superusers = superusers;
    this.#restore = restore;
    this.#oids = oids;
    this.#user = user;
    for (const [oid, now] of oids) if (oid >= FIRST_OBJECT_ID) restore.ids.noteLive(oid, now);
  }

  /** Returns undefined, and adds a notice, if the role is missing. */
  of(oid: number): number | undefined {
    const found = oid < FIRST_OBJECT_ID ? oid : this.#oids.get(oid);
    if (found !== undefined) return found;
    const name = roleWithOid(this.#restore.cluster.roles, oid)?.name ?? oid;
    const problem =
      name === this.#superusers.bootstrapName
        ? 'is the bootstrap superuser here'
        : 'does not exist';
    this.#restore.notices.add(
      `role "${name}" ${problem}, so its privileges are not restored and the current user owns its objects`,
    );
    return undefined;
  }

  owned<T extends Owned>(object: T): T {
    const owner = this.of(ownerOf(object)) ?? this.#user;
    const acl = object.acl && this.#acl(object.acl, ownerOf(object));
    return { ...object, owner: owner === BOOTSTRAP ? undefined : owner, acl };
  }

  /** Translates the roles in a descriptor, and in the descriptors that it embeds. */
  descriptor<T extends LocalDescriptor>(descriptor: T): T {
    if (descriptor.kind === 'overloads') return descriptor;
    return mapNodes(descriptor, (node) =>
      'kind' in node && 'version' in node && 'id' in node ? this.#object(node as Ownable) : node,
    );
  }

  settings(all: readonly RoleSettings[]): RoleSettings[] {
    return all.flatMap((each) => {
      const role = this.of(each.role);
      return role === undefined ? [] : { ...each, role };
    });
  }

  /** Translates what the roles descriptor stores for one database. */
  parts({ objects, defaults, settings }: DatabaseParts, ids: IdMap): DatabaseParts {
    return {
      objects: objects.map((each) => {
        return { ...this.owned(each), of: typeof each.of === 'number' ? ids(each.of) : each.of };
      }),
      defaults: defaults.flatMap((each) => {
        const role = this.of(each.role);
        if (role === undefined) return [];
        return { ...each, oid: ids(each.oid), role, acl: this.#acl(each.acl, each.role) };
      }),
      settings: this.settings(settings),
    };
  }

  #acl(acl: Acl, owner: number): Acl {
    const map = (role: number): number | undefined =>
      this.of(role) ?? (role === owner ? this.#user : undefined);
    const kept = acl.flatMap((item) => {
      const [grantee, grantor] = [map(item.grantee), map(item.grantor)];
      return grantee === undefined || grantor === undefined ? [] : { ...item, grantee, grantor };
    });
    // This merges the items of a missing owner with those that the user had.
    return withNewOwner(kept, this.#user, this.#user);
  }

  #object(before: Ownable): Ownable {
    const owner = ownerOf(before);
    const isOrphan = this.of(owner) === undefined;
    const losesOwnerRights = isOrphan || this.#superusers.promoted?.has(owner) === true;
    const reason = isOrphan ? 'its owner does not exist' : 'its owner now has superuser access';
    const after = this.owned(before);
    const column = <T extends { readonly acl?: Acl | undefined }>(each: T): T =>
      each.acl === undefined ? each : { ...each, acl: this.#acl(each.acl, owner) };
    const { notices } = this.#restore;
    switch (after.kind) {
      case 'table': {
        const { columns, rowSecurity, name } = after;
        const policies = rowSecurity?.policies.flatMap((each) => this.#policy(each, name)) ?? [];
        const table = {
          ...after,
          columns: columns.map(column),
          rowSecurity: rowSecurity && { ...rowSecurity, policies },
        };
        const hasGrants = [table, ...table.columns].some(({ acl }) => acl !== undefined);
        if (!losesOwnerRights || materializedOf(table) === undefined || !hasGrants) return table;
        notices.add(
          `materialized view "${name}" is restored without its grants, because ${reason}`,
        );
        const bare = table.columns.map((each) => ({ ...each, acl: undefined }));
        return { ...table, acl: undefined, columns: bare };
      }
      case 'view': {
        const view = { ...after, columns: after.columns.map(column) };
        if (!losesOwnerRights) return view;
        notices.add(`view "${view.name}" is restored with security_invoker, because ${reason}`);
        const options = (view.options ?? []).filter(
          (each) => !each.startsWith('security_invoker='),
        );
        return { ...view, options: [...options, 'security_invoker=true'] };
      }
      case 'routine':
        if (!losesOwnerRights || !after.isSecurityDefiner) return after;
        notices.add(
          `${after.word} "${after.name}" is restored as SECURITY INVOKER, because ${reason}`,
        );
        return { ...after, isSecurityDefiner: false };
      default:
        return after;
    }
  }

  #policy(policy: PolicyDescriptor, table: string): PolicyDescriptor[] {
    const { cluster, notices } = this.#restore;
    const named = new Set(policy.roles);
    const roles = new Set<number>();
    // The loop also visits the members that it adds.
    for (const oid of named) {
      const found = this.of(oid);
      if (found !== undefined) roles.add(found);
      else if (!policy.isPermissive)
        for (const { role, member } of cluster.roles.members) if (role === oid) named.add(member);
    }
    if (roles.size > 0) return [{ ...policy, roles: [...roles] }];
    notices.add(
      `policy "${policy.name}" on table "${table}" is not restored, because none of its roles exists`,
    );
    return [];
  }
}
