/** The usual implementations of the operations of an object kind. */
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import type { Dependency } from '../catalog/dependencies.ts';
import type { Descriptor, Ownable } from '../catalog/descriptors.ts';
import { isOwnable } from '../catalog/descriptors.ts';
import { keyName, namespaceOf } from '../catalog/namespaces.ts';
import { classOf } from '../catalog/system/oids.ts';
import { kindOf } from '../catalog/tables/table-kinds.ts';
import { changeObject } from '../ddl/alter-object.ts';
import type {
  DescriptorKind,
  ObjectKind,
  Place,
  AlterForm,
  OwnerForm,
} from '../ddl/object-kind.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { internalError, SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { ownerAndPrivileges } from './role-references.ts';
import { mayNameRelations, withRelationRenamed } from '../catalog/named-relations.ts';
import { descriptorsReferring } from '../ddl/dependency-graph.ts';
import { staleCopies } from './stale-copies.ts';

export function nothing(): Steps<void> {
  return wait(undefined);
}

export function noDependencies(): Steps<readonly Dependency[]> {
  return wait([]);
}

/** `setComment` for the kinds that COMMENT ON never resolves to. */
export function noComment(): never {
  throw internalError('this kind of object has no comment');
}

/** Returns the operations that are the same for most kinds with a descriptor. */
export function descriptorOperations<K extends Ownable['kind']>(
  kind: K,
): Omit<DescriptorKind<Extract<Ownable, { kind: K }>>, 'references' | 'remap' | 'checkMove'> {
  const isOfKind = (found: Descriptor | undefined): found is Extract<Ownable, { kind: K }> =>
    found?.kind === kind;
  return {
    *find(source, { id }) {
      const found = yield* source.descriptor(id);
      return isOfKind(found) ? found : undefined;
    },
    catalogAddress: ({ id }, holder) => [classOf(holder ?? { kind }), id],
    describe: describeDescriptor,
    impliedDependencies: noDependencies,
    drop: (editor, object) => editor.remove(object),
    setComment: (editor, object, comment) => changeObject(editor, object, { comment }),
    checkAlter: checkUsualAlter,
    checkOwner: checkUsualOwner,
    replace: (editor, _before, after) => editor.write(after),
    beforeWrite: (_editor, _before, descriptor) => wait({ descriptor }),
    afterWrite: nothing,
    check: staleCopies,
    roleReferences: ownerAndPrivileges,
    removeRole: nothing,
  };
}

export function describeDescriptor(editor: SchemaEditor, object: Descriptor): string {
  return `${kindOf(object)} ${editor.displayName(object)}`;
}

/** The usual `checkAlter`: renaming an object needs the CREATE privilege on its schema. */
export function* checkUsualAlter(
  editor: SchemaEditor,
  object: Ownable,
  form: AlterForm,
): Steps<void> {
  if (form === 'rename') yield* editor.requireCreatePrivilege(object.schema);
}

/** The usual `checkOwner`: the user must own the object, and the new owner needs the CREATE privilege on its schema. */
export function* checkUsualOwner(
  editor: SchemaEditor,
  object: Ownable,
  owner: number,
): Steps<void> {
  yield* editor.requireOwner(object);
  if (!(yield* editor.userPrivileges()).isSuperuser)
    yield* editor.requireCreatePrivilege(object.schema, owner);
}

/** `checkOwner` for relations and types. As in PostgreSQL, REASSIGN OWNED needs no privilege for them. */
export function* checkOwnerUnlessReassigned(
  editor: SchemaEditor,
  object: Ownable,
  owner: number,
  form: OwnerForm,
): Steps<void> {
  if (form !== 'reassign') yield* checkUsualOwner(editor, object, owner);
}

/** `replace` for a relation. If its name or schema changes, the defaults and checks that name it are rewritten. */
export function* replaceRelation(
  editor: SchemaEditor,
  before: Ownable,
  after: Ownable,
): Steps<void> {
  yield* editor.write(after);
  if (before.schema === after.schema && before.name === after.name) return;
  // The default of an identity column is not an object. Its table has an edge from the sequence instead.
  const mayName = ({ from, type }: Dependency): boolean =>
    type === 'internal' ||
    (type === 'normal' && ['default', 'constraint', 'type'].includes(from.kind));
  for (const { id } of [after, ...(yield* descriptorsReferring(editor, after.id, mayName))]) {
    // Changing a domain changes the descriptors that embed it, so each one is read again.
    const holder = yield* editor.descriptor(id);
    if (holder === undefined || !mayNameRelations(holder)) continue;
    const renamed = withRelationRenamed(holder, after);
    if (renamed !== holder) yield* editor.write({ ...renamed, version: holder.version + 1 });
  }
}

/** `checkMove` for a kind with its own namespace. */
export function* requireFreePlace(
  editor: SchemaEditor,
  object: Ownable,
  { schema, name }: Place,
): Steps<void> {
  if (!(yield* editor.isNameTaken(schema, keyName(namespaceOf(object), name)))) return;
  const message = `${object.kind} "${name}" already exists in schema "${schema}"`;
  throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
}

/** `checkMove` for a relation that has a row type. */
export function* requireFreeRelationPlace(
  editor: SchemaEditor,
  relation: Ownable,
  { schema, name }: Place,
): Steps<void> {
  yield* editor.requireFreeName(schema, name);
  yield* editor.requireNoTypeNamed(schema, name, schema === relation.schema ? 'rename' : 'move');
}

/** An object that is stored in the descriptor `holder`. */
export interface Part<P> {
  readonly holder: Ownable;
  readonly part: P;
}

/** Returns the operations that are the same for most parts. `partsIn` lists the parts of this kind in a descriptor. */
export function partOperations<P extends { readonly oid?: number | undefined }>(
  classId: number,
  partsIn: (holder: Ownable) => readonly P[] | undefined,
): Pick<ObjectKind<Part<P>>, 'find' | 'catalogAddress' | 'impliedDependencies'> {
  return {
    *find(source, address) {
      const holder = yield* source.descriptor(address.id);
      if (holder === undefined || !isOwnable(holder)) return undefined;
      const part = partsIn(holder)?.find(({ oid }) => oid === address.part);
      return part && { holder, part };
    },
    catalogAddress: ({ part }) => [classId, part],
    impliedDependencies: noDependencies,
  };
}

/** Returns the list with `changes` applied to the part that has this OID. */
export function withPart<P extends { readonly oid?: number | undefined }>(
  parts: readonly P[],
  oid: number | undefined,
  changes: Partial<P>,
): P[] {
  return parts.map((each) => (each.oid === oid ? { ...each, ...changes } : each));
}

export function withoutPart<P extends { readonly oid?: number | undefined }>(
  parts: readonly P[],
  oid: number | undefined,
): P[] {
  return parts.filter((each) => each.oid !== oid);
}
