/** What the user of a schema statement may do. */
import type { Steps } from '../../src/base/steps.ts';
import { databaseWithOid } from '../catalog/roles/databases.ts';
import type { RelationDescriptor, Ownable } from '../catalog/descriptors.ts';
import { mustHave } from '../catalog/roles/relation-privileges.ts';
import { notOwner, permissionDenied } from '../catalog/roles/denials.ts';
import type { Rights } from '../catalog/roles/rights.ts';
import { ownedObject, rightsOf } from '../catalog/roles/rights.ts';
import { TEMPORARY_SCHEMA } from '../catalog/temporary/temporary-ids.ts';
import { kindOf } from '../catalog/table-kinds.ts';
import type { SchemaPorts } from './schema-ports.ts';

/** As messages name it. */
interface Shown {
  readonly kind: string;
  readonly name: string;
}

export class SchemaRights {
  readonly ports: SchemaPorts;

  constructor(ports: SchemaPorts) {
    this.ports = ports;
  }

  /** What the user may do, by the roles as they are now. */
  *rights(): Steps<Rights> {
    return rightsOf(yield* this.ports.catalog.roles(), this.ports.user.oid);
  }

  /** 42501 for what belongs to somebody else. `shown`: the index of a table that is meant. */
  *mustOwn(
    object: Ownable,
    shown: Shown = { kind: kindOf(object), name: object.name },
  ): Steps<void> {
    if ((yield* this.rights()).owns(object)) return;
    throw notOwner(shown.kind, shown.name);
  }

  /** Who has a schema can drop what others have in it. */
  *mustLetDrop(object: Ownable, shown: Shown = object): Steps<void> {
    const rights = yield* this.rights();
    if (rights.owns(object)) return;
    const roles = yield* this.ports.catalog.roles();
    if (!rights.owns(ownedObject(roles, 'n', object.schema))) {
      throw notOwner(shown.kind, shown.name);
    }
  }

  /** 42501 without a privilege on the relation, or on each of the columns. */
  *mustHave(relation: RelationDescriptor, letter: string, names: readonly string[]): Steps<void> {
    mustHave(yield* this.rights(), relation, letter, names);
  }

  *mustOwnSchema(name: string): Steps<void> {
    const roles = yield* this.ports.catalog.roles();
    const rights = yield* this.rights();
    if (!rights.owns(ownedObject(roles, 'n', name))) throw notOwner('schema', name);
  }

  /** 42501 where the user, or a role that is to own it, may make nothing. */
  *mustLetCreate(schema: string, role = this.ports.user.oid): Steps<void> {
    if (schema === TEMPORARY_SCHEMA) {
      this.ports.mustBeUnrestricted?.('create temporary table');
      return yield* this.mustHaveOnDatabase('T');
    }
    const roles = yield* this.ports.catalog.roles();
    const isAllowed = rightsOf(roles, role).privileges('n', ownedObject(roles, 'n', schema));
    if (!isAllowed.includes('C')) throw permissionDenied('schema', schema);
  }

  /** CREATE on the database is for schemas. */
  *mustLetCreateSchemas(): Steps<void> {
    yield* this.mustHaveOnDatabase('C');
  }

  /** 42501 without this privilege on the session's database. */
  *mustHaveOnDatabase(letter: 'C' | 'T'): Steps<void> {
    const { catalog } = this.ports;
    const roles = yield* catalog.roles();
    const database = ownedObject(roles, 'd', catalog.database);
    if ((yield* this.rights()).privileges('d', database).includes(letter)) return;
    throw permissionDenied('database', databaseWithOid(roles, catalog.database)?.name ?? '');
  }
}
