/**
 * What the generic DDL operations need to know about each kind of catalog object. The kinds are defined in sql/objects
 * and listed in all-kinds.ts.
 */
import type { Steps } from '../../base/steps.ts';
import type {
  Address,
  CatalogAddress,
  Dependency,
  ListedKindName,
  PartKindName,
} from '../catalog/dependencies.ts';
import type { Descriptor, Ownable } from '../catalog/descriptors.ts';
import { asRelation, isOwnable } from '../catalog/descriptors.ts';
import type { TxnCatalog } from '../catalog/store/txn-catalog.ts';
import type { SchemaEditor } from './schema-editor.ts';

/** Where objects are looked up. */
export interface ObjectSource {
  readonly catalog: TxnCatalog;
  descriptor(id: number): Steps<Descriptor | undefined>;
}

/** The operations on objects of one kind. `T` is the form in which the kind handles an object. */
export interface ObjectKind<T> {
  find(source: ObjectSource, address: Address): Steps<T | undefined>;
  /** `holder` is the descriptor with the id of the address, if there is one. */
  catalogAddress(address: Address, holder: Descriptor | undefined): CatalogAddress;
  /** Returns the object as messages name it, such as `column a of table t`. */
  describe(editor: SchemaEditor, object: T): string;
  /** Returns the object's edges that no single descriptor determines, and that are therefore not stored. */
  impliedDependencies(editor: SchemaEditor, object: T): Steps<readonly Dependency[]>;
  /** Removes the object and nothing that depends on it. `isDropped` tells what else the statement drops. */
  drop(editor: SchemaEditor, object: T, isDropped: (address: Address) => boolean): Steps<void>;
  setComment(editor: SchemaEditor, object: T, comment: string | undefined): Steps<void>;
}

export interface Place {
  readonly schema: string;
  readonly name: string;
}

/** Maps an OID to that in a copy of the database or in a restore. An OID that does not change maps to itself. */
export type IdMap = (id: number) => number;

/** A dependency of an object on a role, as in PostgreSQL's `pg_shdepend`. */
export interface RoleReference {
  readonly from: Address;
  readonly role: number;
  readonly type: 'owner' | 'privileges' | 'policy';
}

/** A kind whose objects have their own descriptors, and so a name, a schema and an owner. */
export interface DescriptorKind<D extends Ownable> extends ObjectKind<D> {
  /** Returns the edges of the object and its parts. One end of each edge must be in this descriptor. */
  references(descriptor: D): readonly Dependency[];
  /** Returns the roles that the object and its parts name. They cannot be dropped. */
  roleReferences(descriptor: D): readonly RoleReference[];
  /** For DROP OWNED, removes the references to a role other than ownership and privileges. */
  removeRole(editor: SchemaEditor, descriptor: D, role: number): Steps<void>;
  /** Returns the descriptor for a copy or a restore. Every OID in it, except those of roles, must pass through `ids`. */
  remap(descriptor: D, ids: IdMap): D;
  /** Throws if the object cannot get this name and schema, for example because they are taken. */
  checkMove(editor: SchemaEditor, descriptor: D, to: Place): Steps<void>;
  /** Writes the next version of an object, and updates the copies of it that other descriptors embed. */
  replace(editor: SchemaEditor, before: D, after: D): Steps<void>;
  /** Resolves the names that an older release stored without ids. It runs when the dependency graph is rebuilt. */
  upgrade(editor: SchemaEditor, descriptor: D): Steps<void>;
}

export type ObjectKinds = {
  readonly [K in Ownable['kind']]: DescriptorKind<Extract<Ownable, { kind: K }>>;
} & Readonly<Record<PartKindName | ListedKindName | 'row type', ObjectKind<unknown>>>;

/** An object that has been looked up. `value` has the form that `kind` expects. */
export interface CatalogObject {
  readonly address: Address;
  readonly kind: ObjectKind<unknown>;
  readonly value: unknown;
}

export function kindOfDescriptor(kinds: ObjectKinds, { kind }: Ownable): DescriptorKind<Ownable> {
  return kinds[kind];
}

/** Returns the kind of the object at an address. `holder` is the descriptor with the id of the address. */
export function kindAt(
  kinds: ObjectKinds,
  { kind }: Address,
  holder: Descriptor | undefined,
): ObjectKind<unknown> {
  if (kind === 'relation') return kinds[asRelation(holder)?.kind ?? 'table'];
  return kind === 'type' && holder?.kind !== 'type' ? kinds['row type'] : kinds[kind];
}

export function* findObject(
  kinds: ObjectKinds,
  source: ObjectSource,
  address: Address,
): Steps<CatalogObject | undefined> {
  const kind = kindAt(kinds, address, yield* source.descriptor(address.id));
  const value = yield* kind.find(source, address);
  return value === undefined ? undefined : { address, kind, value };
}

export function describeObject(editor: SchemaEditor, { kind, value }: CatalogObject): string {
  return kind.describe(editor, value);
}

const references = new WeakMap<Descriptor, readonly Dependency[]>();

/** Returns the edges that a descriptor declares. An edge may occur more than once. */
export function referencesOf(
  kinds: ObjectKinds,
  descriptor: Descriptor | undefined,
): readonly Dependency[] {
  if (descriptor === undefined || !isOwnable(descriptor)) return [];
  let edges = references.get(descriptor);
  if (edges === undefined) {
    edges = kindOfDescriptor(kinds, descriptor).references(descriptor);
    references.set(descriptor, edges);
  }
  return edges;
}
