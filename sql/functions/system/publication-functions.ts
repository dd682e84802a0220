/** SQL functions that describe publications and replica identities, such as `pg_get_publication_tables`. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import {
  BOOL,
  INT2VECTOR,
  OID,
  PG_NODE_TREE,
  REGCLASS,
  TEXT,
  recordOf,
} from '../../types/sql-type.ts';
import type { FunctionEntry, SetEntry } from '../function-entry.ts';
import { entry, setEntry } from '../function-entry.ts';
import { variadic } from '../signature.ts';
import { TEXT_ARRAY } from '../text/text-lists.ts';

/** A table whose changes a publication sends under that table's own name. */
export interface PublicationTable {
  readonly pubid: number;
  readonly relid: number;
  /** The numbers of the columns in the column list. */
  readonly attrs?: readonly number[] | undefined;
  /** The row filter. */
  readonly qual?: string | undefined;
}

export interface PublicationHooks {
  /** Fails with 42704 if there is no such publication. */
  tables(name: string): readonly PublicationTable[];
  /** Omits the partitions whose ancestor one of the publications sends, and lists the columns of every table. */
  combinedTables(names: readonly string[]): readonly PublicationTable[];
  /** Returns null if there is no such relation. */
  isPublishable(relation: number): boolean | null;
  replicaIdentityIndex(table: number): number | null;
}

const OF_CATALOG = { volatility: 'stable', asksForNames: true } as const;

export const PUBLICATION_FUNCTIONS: readonly FunctionEntry[] = [
  entry(
    'pg_relation_is_publishable',
    [REGCLASS],
    BOOL,
    (oid, ctx) => ctx.objectNames.publications.isPublishable(oid),
    OF_CATALOG,
  ),
  entry(
    'pg_get_replica_identity_index',
    [REGCLASS],
    REGCLASS,
    (oid, ctx) => ctx.objectNames.publications.replicaIdentityIndex(oid),
    OF_CATALOG,
  ),
];

const TABLE_FIELDS = [
  { name: 'relid', type: OID },
  { name: 'attrs', type: INT2VECTOR },
  { name: 'qual', type: PG_NODE_TREE },
];

function tableValues({ relid, attrs, qual }: PublicationTable): Datum[] {
  const vector: ArrayValue | undefined = attrs && { ...listArray(attrs), lowerBounds: [0] };
  return [relid, vector ?? null, qual ?? null];
}

const COMBINED_ROW = recordOf([{ name: 'pubid', type: OID }, ...TABLE_FIELDS]);

function combinedRows(hooks: PublicationHooks, names: readonly (string | null)[]): ArrayValue[] {
  if (!names.every((name) => name !== null))
    throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, 'publication name must not be null');
  return hooks.combinedTables(names).map((each) => listArray([each.pubid, ...tableValues(each)]));
}

/** The form with one name is that of PostgreSQL 15, and the variadic form is that of later versions. */
export const PUBLICATION_SETS: readonly SetEntry[] = [
  setEntry(
    'pg_get_publication_tables',
    [TEXT],
    recordOf(TABLE_FIELDS),
    (name, ctx) =>
      ctx.objectNames.publications.tables(name).map((each) => listArray(tableValues(each))),
    { volatility: 'stable' },
  ),
  setEntry(
    'pg_get_publication_tables',
    [TEXT_ARRAY],
    COMBINED_ROW,
    (names, ctx) => combinedRows(ctx.objectNames.publications, names.elements),
    { volatility: 'stable' },
  ),
  setEntry(
    'pg_get_publication_tables',
    [TEXT, variadic(TEXT)],
    COMBINED_ROW,
    (first, others, ctx) => combinedRows(ctx.objectNames.publications, [first, ...others]),
    { volatility: 'stable' },
  ),
];
