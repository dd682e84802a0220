/**
 * COMMENT ON. A comment is stored in its object's descriptor and is dropped with the object. Built-in objects and
 * extensions have no descriptor, so their comments are separate catalog rows.
 */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import type { Address } from '../catalog/dependencies.ts';
import { addressAt, addressOf } from '../catalog/dependencies.ts';
import type { ColumnDescriptor, Descriptor } from '../catalog/descriptors.ts';
import { databaseNamed } from '../catalog/roles/databases.ts';
import { notOwner } from '../catalog/roles/denials.ts';
import type { Owned } from '../catalog/roles/role-privileges.ts';
import { ownedObject } from '../catalog/roles/role-privileges.ts';
import { CLASS } from '../catalog/system/oids.ts';
import { systemRelationInPath } from '../catalog/system/system-table.ts';
import { notNullConstraints } from '../catalog/tables/not-null.ts';
import type { CatalogComment } from '../catalog/store/catalog-entries.ts';
import { SqlError, notSupported, undefinedTable } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { namedObject } from './built-in-objects.ts';
import { eventTriggerAddress } from './event-trigger/event-triggers.ts';
import { schemaAddress } from './schema/kind.ts';
import { columnsOfHolder } from './table/columns/kind.ts';
import { constraintsIn } from './table/constraints/kind.ts';
import type { Comment } from '../parser/ast/ast-statement.ts';
import type { QualifiedName } from '../parser/ast/ast.ts';
import { statisticsAddress } from './statistics/column-groups.ts';
import { findFunction } from './routine/function-lookup.ts';
import { policyAddress } from './policy/policies.ts';
import { requireRoleAdmin } from './role/role-changes.ts';
import { requireRole } from '../ddl/names/role-names.ts';
import { findRoutine } from './routine/named-routines.ts';
import { requireRoutine } from './routine/routine-changes.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import type { Found } from '../ddl/names/schema-names.ts';
import { addressOfFound } from '../ddl/names/schema-names.ts';
import { commentOnNotNull } from './table/constraints/not-null-constraints.ts';
import { findSearchObject } from './text-search/search-objects.ts';
import { triggerAddress } from './trigger/trigger-changes.ts';
import { typeToComment } from './type/user-types.ts';
import { publicationAddress } from './publication/publications.ts';
import { ownedSubscription } from './subscription/subscription-plans.ts';
import { commentOnLargeObject } from './large-object/statements.ts';

export function* commentOn(editor: SchemaEditor, statement: Comment): Steps<void> {
  const text = statement.text === '' ? undefined : statement.text;
  if (statement.objectType === 'large object')
    return yield* commentOnLargeObject(editor, must(statement.name[0]), text);
  const target = yield* commentTarget(editor, statement);
  if (target === undefined) return;
  if ('notNullOf' in target)
    return yield* commentOnNotNull(editor, target.tableId, target.notNullOf, text);
  if ('catalog' in target) return yield* editor.catalog.entries.writeComment({ ...target, text });
  const { kind, value } = must(yield* editor.object(target));
  yield* kind.setComment(editor, value, text);
}

/** A catalog object, or a database or built-in object, which is identified by its catalog table and OID. */
type Target = Address | Omit<CatalogComment, 'text'> | NotNullTarget;

interface NotNullTarget extends Omit<CatalogComment, 'text'> {
  readonly tableId: number;
  readonly notNullOf: ColumnDescriptor;
}

/** Resolves the object of the statement, and checks that the user owns it. Event triggers rely on it not to write. */
export function* commentTarget(
  editor: SchemaEditor,
  statement: Comment,
): Steps<Target | undefined> {
  const { objectType, name, args, position } = statement;
  const named = nameOf(name, position);
  const on = nameOf(statement.on ?? [], position);
  const privileges = yield* editor.userPrivileges();
  const ifOwned = (target: Target, owned: Owned = {}, kind: string = objectType): Target => {
    if (privileges.owns(owned)) return target;
    throw notOwner(kind, named.name);
  };
  const roles = yield* editor.roles();
  switch (objectType) {
    case 'table':
    case 'view':
    case 'index':
    case 'sequence':
    case 'materialized view':
    case 'foreign table':
      return yield* relationTarget(editor, objectType, named);
    case 'column':
      return yield* columnTarget(editor, statement);
    case 'statistics':
      return yield* statisticsAddress(editor, named, false);
    case 'policy':
      return yield* policyAddress(editor, on, named.name);
    case 'publication':
      if (name.length > 1)
        throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'publication name cannot be qualified');
      return yield* publicationAddress(editor, named.name, false);
    case 'event trigger':
      if (name.length > 1)
        throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'event trigger name cannot be qualified');
      return yield* eventTriggerAddress(editor, named.name, false);
    case 'trigger':
      return yield* triggerAddress(editor, on, named.name);
    case 'constraint':
    case 'rule': {
      const { descriptor } = yield* requireRelation(editor, on);
      yield* editor.requireOwner(descriptor, { kind: 'relation', name: on.name });
      if (objectType === 'rule') throw missing(`rule "${named.name}" for relation "${on.name}"`);
      const notNulls = descriptor.kind === 'table' ? notNullConstraints(descriptor) : [];
      const found = notNulls.find((each) => each.name === named.name);
      if (found !== undefined)
        return {
          catalog: CLASS.constraint,
          object: found.oid,
          tableId: descriptor.id,
          notNullOf: found.column,
        };
      return constraintTarget(descriptor, named.name, `table "${on.name}"`);
    }
    case 'domain constraint':
    case 'type':
    case 'domain': {
      const isOfConstraint = objectType === 'domain constraint';
      const type = yield* typeToComment(editor, isOfConstraint ? on : named, objectType !== 'type');
      if (typeof type === 'number') return { catalog: CLASS.type, object: type };
      return isOfConstraint
        ? constraintTarget(type, named.name, `domain ${type.name}`)
        : addressOf(type);
    }
    case 'schema':
      yield* editor.requireSchema(named.name);
      yield* editor.requireSchemaOwner(named.name);
      return yield* schemaAddress(editor, named.name);
    case 'database': {
      const oid = databaseNamed(roles, named.name)?.oid;
      if (oid !== undefined)
        return ifOwned({ catalog: CLASS.database, object: oid }, ownedObject(roles, 'd', oid));
      editor.ports.warn('3D000', `database "${named.name}" does not exist`);
      return undefined;
    }
    case 'extension': {
      const found = (yield* editor.catalog.entries.extensions()).find(
        (each) => each.name === named.name,
      );
      if (found === undefined) throw missing(`extension "${named.name}"`);
      return ifOwned(addressAt('extension', found.oid), ownedObject(roles, 'e', found.oid));
    }
    case 'aggregate':
    case 'function':
    case 'procedure':
    case 'routine': {
      const own = yield* findRoutine(editor, objectType, { name: named, args });
      if (own !== undefined) return ifOwned(addressOf(own), own, own.word);
      return ifOwned({
        catalog: CLASS.function,
        object: yield* findFunction(editor, { ...statement, objectType }),
      });
    }
    case 'operator':
    case 'cast': {
      const own = yield* requireRoutine(editor, objectType, { name: named, args });
      return ifOwned(addressOf(own), own);
    }
    case 'subscription': {
      const found = yield* ownedSubscription(editor, yield* editor.rolesInTxn(), named.name);
      return addressAt('subscription', found.oid);
    }
    case 'role': {
      const role = requireRole(editor, roles, { name: named.name, position });
      requireRoleAdmin(privileges, roles, role);
      return addressAt('role', role.oid);
    }
    case 'collation':
    case 'text search configuration':
    case 'text search dictionary': {
      const own = yield* objectType === 'collation'
        ? editor.findCollation(named.schema, named.name)
        : findSearchObject(editor, objectType, named);
      if (own !== undefined) return ifOwned(addressOf(own), own);
      break;
    }
    default:
  }
  const builtIn = namedObject(objectType, named);
  if (builtIn !== undefined) return ifOwned(builtIn);
  throw notSupported(`COMMENT ON ${objectType.toUpperCase()} is not supported`);
}

function constraintTarget(holder: Descriptor, name: string, shownHolder: string): Address {
  const found = constraintsIn(holder).find((each) => each.name === name);
  if (found === undefined) throw missing(`constraint "${name}" for ${shownHolder}`);
  return addressAt('constraint', holder.id, found.oid);
}

function missing(what: string): SqlError {
  return new SqlError(SQLSTATE.UNDEFINED_OBJECT, `${what} does not exist`);
}

function nameOf(parts: readonly string[], position: number): QualifiedName {
  const [name = '', schema, catalog] = parts.toReversed();
  return { name, schema, catalog, position };
}

function* requireRelation(editor: SchemaEditor, name: QualifiedName): Steps<Found> {
  const found = yield* editor.find(name);
  if (found !== undefined) return found;
  throw yield* editor.notFoundError(name, undefinedTable(name.name));
}

function* relationTarget(editor: SchemaEditor, kind: string, name: QualifiedName): Steps<Target> {
  const system = systemRelationInPath(editor.ports.searchPath, name.schema, name.name);
  if (system !== undefined) {
    if (system.kind !== kind) throw wrongKind(name, kind);
    yield* editor.requireOwner(system);
    return { catalog: CLASS.relation, object: system.id };
  }
  const found = yield* requireRelation(editor, name);
  if (found.kind !== kind) throw wrongKind(name, kind);
  yield* editor.requireOwner(found.descriptor, { kind, name: name.name });
  return addressOfFound(found, name.name);
}

function wrongKind({ name }: QualifiedName, kind: string): SqlError {
  const article = kind === 'index' ? 'an' : 'a';
  return new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${name}" is not ${article} ${kind}`);
}

function* columnTarget(editor: SchemaEditor, { name, position }: Comment): Steps<Address> {
  if (name.length < 2) throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'column name must be qualified');
  const on = nameOf(name.slice(0, -1), position);
  const found = yield* editor.find(on);
  const type = found === undefined ? yield* editor.findType(on.schema, on.name) : undefined;
  const holder =
    type?.attributes === undefined ? (yield* requireRelation(editor, on)).descriptor : type;
  yield* editor.requireOwner(holder, { kind: 'relation', name: holder.name });
  if (found?.kind === 'index' || found?.kind === 'sequence') {
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `cannot set comment on relation "${on.name}"`, {
      detail: `This operation is not supported for ${found.kind === 'index' ? 'indexes' : 'sequences'}.`,
    });
  }
  const column = columnsOfHolder(holder).find((each) => each.name === name.at(-1));
  if (column !== undefined) return addressAt('column', holder.id, column.id);
  throw new SqlError(
    SQLSTATE.UNDEFINED_COLUMN,
    `column "${name.at(-1)}" of relation "${holder.name}" does not exist`,
  );
}
