/**
 * The planner's view of the catalog: synchronous name resolution. A lookup that cannot be answered from the cache
 * throws `CatalogMiss`.
 */
import type { Collation } from '../types/text/collation.ts';
import type { SqlType } from '../types/sql-type.ts';
import type {
  Descriptor,
  RelationDescriptor,
  TableDescriptor,
  ViewUse,
  ViewUseColumn,
} from './descriptors.ts';
import type { RoutineDescriptor } from './routines/routines.ts';
import type { DictionaryDescriptor, FindConfiguration } from './types/search-objects.ts';

export interface CatalogNames {
  /**
   * Set if the names are those of SQL that the catalog stores. A definition is a view, a policy, a trigger's condition,
   * a SQL-standard body or a parameter's default.
   */
  readonly stored?: 'definition' | 'check or default';
  /**
   * Returns the named relation, or undefined if it does not exist. Throws `CatalogMiss` if the answer is not cached.
   */
  relation(schema: string | undefined, name: string): RelationDescriptor | undefined;
  /** Finds a name in the search path, ignoring the session's temporary relations. */
  permanentRelation?(name: string): RelationDescriptor | undefined;
  /**
   * Resolves the relation in `'t'::regclass` or `nextval('s')` within stored text. If the method is absent or returns
   * undefined, the name is resolved at execution time.
   */
  relationInString?: CatalogNames['relation'] | undefined;
  /** Whether a name has resolved to a type, routine or similar object that no schema fence of `tables` covers. */
  usesUnfenced?(tables: readonly TableDescriptor[]): boolean;
  /** Finds a user-defined type, or the row type of a table or view. May throw `CatalogMiss`. */
  type: FindType;
  /** Finds a user-defined collation. May throw `CatalogMiss`. */
  collation: FindCollation;
  /** The database's default collation. Absent for `C.UTF-8`. */
  readonly defaultCollation?: Collation | undefined;
  /**
   * Finds a text search configuration, and may throw `CatalogMiss`. If absent, configurations are resolved at execution
   * time.
   */
  configuration?: FindConfiguration;
  /** The next three methods resolve literals (named-objects.ts). If one is absent, that is left to execution. */
  dictionary?(schema: string | undefined, name: string): DictionaryDescriptor | undefined;
  /** Returns the use of an index, with its current name. */
  index?(schema: string | undefined, name: string): ViewUse | undefined;
  schemaOid?(name: string): number | undefined;
  /** Set while a function is inlined whose own names are not available. */
  readonly hasNoNames?: true;
  /**
   * Returns the user-defined routines with this name in search path order, and may throw `CatalogMiss`. If absent,
   * there are none.
   */
  routines?(schema: string | undefined, name: string): readonly RoutineDescriptor[];
  /**
   * Checks whether a user-defined routine may share this name with a built-in function or operator. If absent, the
   * answer is no.
   */
  overloadsSystem?(name: string): boolean;
  /**
   * Returns the schema that an extension is installed in. If the method is absent or returns undefined, the extension
   * is not installed.
   */
  extensionSchema?(name: string): string | undefined;
  /** The schemas in which unqualified names are looked up. */
  readonly searchPath?: readonly string[];
  /** Checks whether a schema exists, and may throw `CatalogMiss`. If absent, the answer is unknown. */
  hasSchema?(schema: string): boolean;
  /** Finds a descriptor by id, such as a relation that a view reads. May throw `CatalogMiss`. */
  byId(id: number): Descriptor | undefined;
  /**
   * Finds a type by OID among those embedded in a descriptor. Used when an expression is bound without access to the
   * catalog.
   */
  embeddedType?(oid: number): SqlType | undefined;
  /** Records that the plan is valid only while `found` is the newest version of its descriptor. */
  dependOn?(found: Descriptor): void;
  /** Checks whether `name` is the session's database. Absent for stored text, which was checked when it was stored. */
  isCurrentDatabase?(name: string): boolean;
  /**
   * Returns the catalog at the time of the AS OF SYSTEM TIME clause with index `asOf`. Absent if historical reads are
   * not available.
   */
  at?(asOf: number): CatalogNames;
  /**
   * Returns the current catalog, even in a transaction that does historical reads. If absent, this catalog is current.
   */
  present?(): CatalogNames;
  /**
   * Within a view, returns the columns that a relation had when the view was created. If it returns undefined, the
   * current columns apply.
   */
  columnsAtDefinition?(relation: RelationDescriptor): readonly ViewUseColumn[] | undefined;
}

export type FindCollation = (schema: string | undefined, name: string) => Collation | undefined;
export type FindType = (schema: string | undefined, name: string) => SqlType | undefined;

/** A catalog entry that the binder needs. `name` is a catalog key name (see `keyNameOf`). */
type CatalogEntry =
  | { readonly kind: 'named'; readonly schema: string | undefined; readonly name: string }
  | { readonly kind: 'descriptor'; readonly id: number }
  | { readonly kind: 'schema'; readonly schema: string }
  | { readonly kind: 'extensions' }
  | { readonly kind: 'roles' };

/**
 * Thrown when planning needs a catalog entry that is not cached. The session reads the entry and plans the statement
 * again.
 */
export class CatalogMiss extends Error {
  override readonly name = 'CatalogMiss';
  readonly entry: CatalogEntry;
  /** The index of the AS OF SYSTEM TIME clause at whose time the lookup must be made. */
  readonly asOf: number | undefined;

  constructor(entry: CatalogEntry, asOf?: number) {
    super('a catalog entry must be looked up before binding can continue');
    this.entry = entry;
    this.asOf = asOf;
  }
}

/** The names of PostgreSQL's system columns, which every table has there. */
export const SYSTEM_COLUMNS: ReadonlySet<string> = new Set([
  'tableoid',
  'xmin',
  'cmin',
  'xmax',
  'cmax',
  'ctid',
]);

/** The hidden column with a row's commit timestamp. Unlike the system columns, its name is not reserved. */
export const ROW_REVISION = 'row_revision';
