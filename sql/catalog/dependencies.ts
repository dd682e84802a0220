/**
 * The vocabulary of the dependency graph: addresses of catalog objects, and the edges between them. The model is that of
 * PostgreSQL's `pg_depend`.
 */
import type { Descriptor } from './descriptors.ts';
import type { Namespace } from './namespaces.ts';
import { namespaceOf } from './namespaces.ts';

/** The kinds of objects that are stored in the descriptor of another object. */
export type PartKindName =
  | 'array type'
  | 'column'
  | 'default'
  | 'constraint'
  | 'index'
  | 'trigger'
  | 'policy'
  | 'statistics'
  | 'published table'
  | 'published schema'
  | 'rule';

/** The kinds of objects that have no descriptor. An extension member is a built-in operator class or dictionary. */
export type ListedKindName = 'schema' | 'extension' | 'extension member' | 'role' | 'subscription';

/**
 * Identifies an object, regardless of its name. An object with a descriptor is addressed by its namespace and id. For
 * a table's id, `relation` is the table and `type` is its row type.
 */
export interface Address {
  readonly kind: Namespace | PartKindName | ListedKindName;
  /** The id of the descriptor that is or contains the object, or else the object's OID. */
  readonly id: number;
  /** The id of a column, the OID of any other part, or 0. */
  readonly part: number;
}

/**
 * What dropping the referenced object means for the dependent one:
 *
 *   normal            it needs CASCADE
 *   auto              it is dropped too
 *   internal          it is dropped too, and cannot be dropped alone
 *   extension         like `internal`, for the member of an extension
 *   partition parent  a partition's copy of an index, key or trigger is dropped with the original ...
 *   partition table   ... or with the partition, and in no other way
 *   embedded          nothing: the dependent descriptor holds a copy of the object, which must follow its changes
 */
export type DependencyType =
  | 'normal'
  | 'auto'
  | 'internal'
  | 'extension'
  | 'partition parent'
  | 'partition table'
  | 'embedded';

export interface Dependency {
  readonly from: Address;
  readonly to: Address;
  readonly type: DependencyType;
}

/** An object as `pg_depend` identifies it. */
export type CatalogAddress = readonly [classId: number, oid: number, column?: number];

export function addressAt(kind: Address['kind'], id: number, part = 0): Address {
  return { kind, id, part };
}

export function addressOf(descriptor: Descriptor): Address {
  return addressAt(namespaceOf(descriptor), descriptor.id);
}

export function isSameAddress(a: Address, b: Address): boolean {
  return a.id === b.id && a.kind === b.kind && a.part === b.part;
}

export function dependency(
  from: Address,
  to: Address,
  type: DependencyType = 'normal',
): Dependency {
  return { from, to, type };
}

/** Returns the id at the far end of an edge that the descriptor `id` declares. It is `id` for an edge within it. */
export function otherEnd({ from, to }: Dependency, id: number): number {
  return from.id === id ? to.id : from.id;
}

export function distinctEdges(edges: readonly Dependency[]): Dependency[] {
  const keyOf = ({ from, to, type }: Dependency): string =>
    `${addressKey(from)} ${addressKey(to)} ${type}`;
  return [...new Map(edges.map((edge) => [keyOf(edge), edge])).values()];
}

export function addressKey({ kind, id, part }: Address): string {
  return `${kind} ${id} ${part}`;
}

type StoredAddress = Parameters<typeof addressAt>;

export function encodeDependencies(edges: readonly Dependency[]): string {
  const stored = ({ kind, id, part }: Address): StoredAddress => [kind, id, part];
  return JSON.stringify(
    distinctEdges(edges).map(({ from, to, type }) => [stored(from), stored(to), type]),
  );
}

export function decodeDependencies(text: string): Dependency[] {
  const edges = JSON.parse(text) as [StoredAddress, StoredAddress, DependencyType][];
  return edges.map(([from, to, type]) => dependency(addressAt(...from), addressAt(...to), type));
}
