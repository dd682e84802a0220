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
import { RecentMemo } from '../../base/cache/recent-memo.ts';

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
  /** When the object is dropped, relative to others that have no descriptor of their own. The default is `parts`. */
  readonly dropPass?: DropPass;
  /** True if the object counts as older than every other dependent of its owner, whatever its OID. */
  readonly isCreatedFirst?: boolean;
}

/**
 * The order in which one statement drops objects. Dropping a column changes a row type, which binds the remaining
 * stored SQL again. So columns are dropped after the SQL that is to go.
 */
export const DROP_PASSES = [
  'descriptors',
  'parts',
  'constraints',
  'columns',
  'containers',
] as const;
type DropPass = (typeof DROP_PASSES)[number];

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

export type AlterForm = 'rename' | 'set schema';
export type OwnerForm = 'owner to' | 'reassign';

/** A version of a descriptor that is ready to be written, and how its schema fence is written. */
export interface PreparedWrite<D> {
  readonly descriptor: D;
  /** True if what transactions have read under the previous version remains valid. */
  readonly keepsReads?: boolean;
  /** See `NewFence.addsColumns`. */
  readonly addsColumns?: boolean;
  /** True if the change does not wait for the object's writers. */
  readonly skipsLock?: boolean;
  /** True if the lock of an earlier change to the object protects all that this change reads. */
  readonly reusesLock?: boolean;
}

/** The permanent descriptors of a database, as the consistency check has read them. */
export interface CheckedCatalog {
  readonly byId: (id: number) => Descriptor | undefined;
  ofKind<K extends Descriptor['kind']>(kind: K): readonly Extract<Descriptor, { kind: K }>[];
}

/** A kind whose objects have their own descriptors, and so a name, a schema and an owner. */
export interface DescriptorKind<D extends Ownable> extends ObjectKind<D> {
  /** Returns the edges of the object and its parts. One end of each edge must be in this descriptor. */
  references(descriptor: D): readonly Dependency[];
  /** Returns the roles that the object and its parts name. They cannot be dropped. */
  roleReferences(descriptor: D): readonly RoleReference[];
  /** For DROP OWNED, removes the references to a role other than ownership and privileges. */
  removeRole(editor: SchemaEditor, descriptor: D, role: number): Steps<void>;
  /**
   * Returns the descriptor for a copy or a restore. Every OID in it, except those of roles, must pass through `ids`.
   */
  remap(descriptor: D, ids: IdMap): D;
  /** Throws if the object's owner may not use this form of ALTER on it. */
  checkAlter(editor: SchemaEditor, descriptor: D, form: AlterForm): Steps<void>;
  /** Throws if the user may not give the object to the role `owner`, with OWNER TO or with REASSIGN OWNED. */
  checkOwner(editor: SchemaEditor, descriptor: D, owner: number, form: OwnerForm): Steps<void>;
  /** Throws if the object cannot get this name and schema, for example because they are taken. */
  checkMove(editor: SchemaEditor, descriptor: D, to: Place): Steps<void>;
  /** Writes the next version of an object, and updates the copies of it that other descriptors embed. */
  replace(editor: SchemaEditor, before: D, after: D): Steps<void>;
  /** Takes the locks that must precede all others of a DROP, which removes the object or one of its parts. */
  lockForDrop?(editor: SchemaEditor, descriptor: D, isWhole: boolean): Steps<void>;
  /** Completes or rejects each version that is about to be written. `before` is undefined for a new object. */
  beforeWrite(editor: SchemaEditor, before: D | undefined, given: D): Steps<PreparedWrite<D>>;
  /** Updates whatever must follow each version that has been written. It may still reject the version. */
  afterWrite(editor: SchemaEditor, before: D | undefined, after: D): Steps<void>;
  /** Returns what is inconsistent in the object, apart from its names and edges. Each text continues its name. */
  check(descriptor: D, catalog: CheckedCatalog): Iterable<string>;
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

const references = new RecentMemo<Descriptor, readonly Dependency[]>();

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
