/** How REASSIGN OWNED and DROP OWNED treat the objects whose owner is listed in the roles descriptor. */
import type { Steps } from '../../../base/steps.ts';
import { addressAt } from '../../catalog/dependencies.ts';
import { databaseWithOid } from '../../catalog/roles/databases.ts';
import { denied } from '../../catalog/roles/denials.ts';
import { ownerOf, roleWithOid } from '../../catalog/roles/role-privileges.ts';
import type {
  OwnedObject,
  Role,
  OwnedObjectKind,
  RolesDescriptor,
} from '../../catalog/roles/roles-descriptor.ts';
import { schemaAddress } from '../schema/kind.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { withObjectOwner } from './owners.ts';
import { reassignSubscriptions } from '../subscription/subscription-changes.ts';
import { wait } from '../../../base/steps.ts';
import type { Address } from '../../catalog/dependencies.ts';

type Id = OwnedObject['of'];

interface ListedKind {
  /** Throws if the user may not give such an object to another role. */
  checkOwner?(editor: SchemaEditor, roles: RolesDescriptor): Steps<void>;
  /** Returns the object that DROP OWNED drops. Without it, the object returns to the bootstrap superuser. */
  address?(editor: SchemaEditor, id: Id): Steps<Address>;
  /** True if DROP OWNED neither drops nor reassigns the object. */
  readonly outlivesDropOwned?: true;
  /** Returns the name for messages, if it is not the id. */
  name?(roles: RolesDescriptor, id: Id): string | undefined;
}

export const LISTED_KINDS: Readonly<Record<OwnedObjectKind, ListedKind>> = {
  n: {
    checkOwner: (editor) => editor.requireCreateSchemaPrivilege(),
    address: (editor, name) => schemaAddress(editor, String(name)),
  },
  d: {
    *checkOwner(editor, roles) {
      if ((yield* editor.userPrivileges()).isSuperuser) return;
      if (roleWithOid(roles, editor.ports.user.oid)?.createsDatabases !== true)
        throw denied('permission denied to change owner of database');
    },
    outlivesDropOwned: true,
    name: (roles, oid) => databaseWithOid(roles, Number(oid))?.name,
  },
  e: { address: (_editor, oid) => wait(addressAt('extension', Number(oid))) },
  f: {},
  T: {},
};

/** Transfers the listed objects and the subscriptions of `from` to `to`. */
export function* reassignListed(editor: SchemaEditor, from: Role, to: Role): Steps<void> {
  let roles = yield* editor.rolesInTxn();
  for (const { kind, of } of roles.objects.filter((each) => ownerOf(each) === from.oid)) {
    yield* LISTED_KINDS[kind].checkOwner?.(editor, roles) ?? [];
    roles = withObjectOwner(roles, kind, of, to.oid);
  }
  yield* editor.writeRoles(yield* reassignSubscriptions(editor, roles, { from, to }));
}
