/** Names to descriptors without waiting: what the planner sees of the catalog. */
import type { Collation } from '../types/collation.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { Descriptor, RelationDescriptor, ViewUseColumn } from './descriptors.ts';
import type { RoutineDescriptor } from './routines.ts';
import type { FindConfiguration } from './search-objects.ts';

export interface CatalogNames {
  /** The relation of a name: undefined when there is none. Throws `CatalogMiss` when that is not known yet. */
  relation(schema: string | undefined, name: string): RelationDescriptor | undefined;
  /** Finds a name in the search path, ignoring the session's temporary relations. */
  permanentRelation?(name: string): RelationDescriptor | undefined;
  /** In stored text: the relation of `'t'::regclass` or `nextval('s')`. Missing or undefined: execution looks it up. */
  relationInString?: CatalogNames['relation'] | undefined;
  /** Likewise the type that somebody made under this name, or that of the rows of a table or view. */
  type: FindType;
  /** Likewise the collation. */
  collation: FindCollation;
  /** Likewise the configuration of text search. Missing: it is looked up when the statement runs. */
  configuration?: FindConfiguration;
  /** Likewise the routines of a name, those of the first schemas first. Missing: there are none. */
  routines?(schema: string | undefined, name: string): readonly RoutineDescriptor[];
  /** Whether a user may have given a routine this name of a built-in function or operator. Missing: no. */
  overloadsSystem?(name: string): boolean;
  /** The schema that an extension is installed in. Missing or undefined: it is not installed. */
  extensionSchema?(name: string): string | undefined;
  /** The schemas that names without a schema are looked up in. */
  readonly searchPath?: readonly string[];
  /** Whether the schema exists; may throw `CatalogMiss` too. Missing: unknown. */
  hasSchema?(schema: string): boolean;
  /** The same for what a view reads. */
  byId(id: number): Descriptor | undefined;
  /** Where there is no catalog: a type that the descriptor at hand embeds, by its OID. */
  heldType?(oid: number): SqlType | undefined;
  /** What is planned holds only as long as this is the newest. */
  dependOn?(found: Descriptor): void;
  /** Whether the session's database is called so. Missing: that was asked when the text was written. */
  isOwnDatabase?(name: string): boolean;
  /** The same at another time, by the index of a clause AS OF SYSTEM TIME; missing: there is none. */
  at?(asOf: number): CatalogNames;
  /** Today's catalog, even in a transaction that reads the past. Missing: this one. */
  present?(): CatalogNames;
  /** Within a view: the columns that a relation had when the view was made. Undefined: those that it has. */
  columnsThen?(relation: RelationDescriptor): readonly ViewUseColumn[] | undefined;
}

export type FindCollation = (schema: string | undefined, name: string) => Collation | undefined;
export type FindType = (schema: string | undefined, name: string) => SqlType | undefined;

/** The name in a `CatalogMiss` that asks for the installed extensions. */
export const EXTENSIONS_KEY = '\u0001';

/** The catalog has to be read before the statement can be planned. */
export class CatalogMiss extends Error {
  override readonly name = 'CatalogMiss';
  readonly schema: string | undefined;
  /** A name or an id; empty: whether the schema exists. */
  readonly relation: string | number;
  /** Of the clause AS OF SYSTEM TIME at whose time it is asked for. */
  readonly asOf: number | undefined;

  constructor(schema: string | undefined, relation: string | number, asOf?: number) {
    super(`relation "${relation}" has to be looked up`);
    this.schema = schema;
    this.relation = relation;
    this.asOf = asOf;
  }
}

/** What every table of Postgres has besides its own columns. */
export const SYSTEM_COLUMNS: ReadonlySet<string> = new Set([
  'tableoid',
  'xmin',
  'cmin',
  'xmax',
  'cmax',
  'ctid',
]);
