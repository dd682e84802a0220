/**
 * What the system catalogs and their functions need to know about each kind of catalog object. Each kind's folder in
 * sql/objects supplies it, and all-kinds.ts lists it.
 */
import type { PartKindName } from '../catalog/dependencies.ts';
import type { Ownable } from '../catalog/descriptors.ts';
import type { ObjectKinds } from '../ddl/object-kind.ts';
import type { ObjectAddress, ObjectIdentity } from '../functions/catalog-lookups.ts';
import type { ObjectNames } from '../types/format-context.ts';
import type { RowSource } from './row-sources.ts';
import type { SchemaSnapshot } from './schema-snapshot.ts';

export interface Introspection extends ObjectNaming {
  /** The kind's rows, by system table. `pg_depend` and `pg_description` need none for an object's descriptor. */
  readonly rows: Readonly<Record<string, readonly RowSource[]>>;
}

/** The introspection of a kind whose objects are stored in the descriptor of another object. */
export interface PartIntrospection extends Introspection {
  /** Reports the comments on the parts of this kind in a descriptor. */
  readonly comments: (holder: Ownable, add: AddComment) => void;
}

/** The two directions between an object's address and its names. */
export interface ObjectNaming {
  /** For `pg_identify_object`, by the OID of the catalog table. Several kinds may share a table. */
  readonly identities: Readonly<Record<number, Identify>>;
  /** For `pg_get_object_address`, by object type. */
  readonly addresses: Readonly<Record<string, FindAddress>>;
}

/** Returns undefined if the kind has no object at the address. */
export type Identify = (
  schema: SchemaSnapshot,
  shown: ObjectNames,
  address: ObjectAddress,
) => ObjectIdentity | undefined;

/** Throws if the object does not exist. There is at least one name. */
export type FindAddress = (
  schema: SchemaSnapshot,
  known: ObjectNames,
  wanted: Pick<ObjectIdentity, 'kind' | 'names' | 'args'>,
) => ObjectAddress;

/** Ignores an undefined text. `catalog` is the OID of the object's catalog table. */
export type AddComment = (
  catalog: number,
  object: number | undefined,
  text: string | undefined,
  column?: number,
) => void;

export type IntrospectedKinds = ObjectKinds & {
  readonly [K in keyof ObjectKinds]: {
    readonly introspection: K extends PartKindName ? PartIntrospection : Introspection;
  };
};

/** For a kind that has no rows, names or comments apart from those that another kind supplies. */
export const NO_INTROSPECTION: PartIntrospection = {
  rows: {},
  identities: {},
  addresses: {},
  comments: () => undefined,
};

export function introspectionsOf(
  kinds: IntrospectedKinds,
): readonly (Introspection | PartIntrospection)[] {
  return Object.values(kinds).map(({ introspection }) => introspection);
}
