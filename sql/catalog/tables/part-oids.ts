/**
 * Assigns OIDs to the parts of a table: indexes, constraints, defaults and policies. They are allocated when the table
 * is written, from the same counter as table and sequence ids, and never change. A part stored by an older version
 * without an OID gets one derived from its position. A derived OID is the same on all nodes, and becomes permanent when
 * the table is next written.
 */
import type { Steps } from '../../../base/steps.ts';
import { FIRST_OBJECT_ID } from '../store/catalog-keys.ts';
import type {
  ColumnDescriptor,
  IndexDescriptor,
  PolicyDescriptor,
  RowSecurity,
  TableDescriptor,
} from '../descriptors.ts';

/** OIDs from this value up are derived from positions or names. The id counter stays far below it. */
export const DERIVED_OIDS = 0x8000_0000;
const DERIVED_SCHEMA_OIDS = 0xf000_0000;
/** An upper bound on the number of defaults, indexes and constraints in a table of an older format. */
const PARTS_MAX = 2048;

/** Returns the table with a new OID for each part that has none. */
export function* withOids(
  table: TableDescriptor,
  newOid: () => Steps<number>,
): Steps<TableDescriptor> {
  const oids: number[] = [];
  for (let left = missingOids(table); left > 0; left--) oids.push(yield* newOid());
  return oids.length === 0 ? table : fillOids(table, () => oids.shift() ?? 0);
}

export function withDerivedOids(table: TableDescriptor): TableDescriptor {
  if (missingOids(table) === 0) return table;
  let oid = firstDerivedOid(table);
  return fillOids(table, () => oid++);
}

/** Counts down from the end of the table's derived OIDs. Two tables whose ids are far apart can get the same OID. */
export function notNullOid(table: TableDescriptor, ordinal: number): number {
  return firstDerivedOid(table) + PARTS_MAX - 1 - ordinal;
}

function firstDerivedOid({ id }: TableDescriptor): number {
  const tables = (DERIVED_SCHEMA_OIDS - DERIVED_OIDS) / PARTS_MAX;
  return DERIVED_OIDS + ((id - FIRST_OBJECT_ID) % tables) * PARTS_MAX;
}

export function derivedSchemaOid(name: string): number {
  let hash = 0;
  for (const byte of Buffer.from(name, 'utf8')) hash = Math.imul(hash ^ byte, 0x0100_0193);
  return DERIVED_SCHEMA_OIDS + (hash & 0x0fff_ffff);
}

/** Counts the OIDs that `fillOids` assigns. */
function missingOids(table: TableDescriptor): number {
  let count = table.columns.filter(lacksDefaultOid).length;
  const countPart = ({ oid }: { readonly oid?: number | undefined }): void => {
    if (oid === undefined) count++;
  };
  const countIndex = (index: IndexDescriptor): void => {
    countPart(index);
    if (index.isConstraint && index.constraintOid === undefined) count++;
  };
  countIndex(table.primary);
  table.indexes.forEach(countIndex);
  table.checks.forEach(countPart);
  table.foreignKeys.forEach(countPart);
  table.rowSecurity?.policies.forEach(countPart);
  return count;
}

function lacksDefaultOid(column: ColumnDescriptor): boolean {
  return (
    column.defaultOid === undefined && (column.defaultSql ?? column.generatedSql) !== undefined
  );
}

/** Unlike a spread followed by a new field, `Object.assign` gives all copies the same hidden class. */
function fillOids(table: TableDescriptor, next: () => number): TableDescriptor {
  const part = <T extends { readonly oid?: number | undefined }>(each: T): T =>
    each.oid === undefined ? Object.assign({}, each, { oid: next() }) : each;
  const index = (each: IndexDescriptor): IndexDescriptor => {
    const numbered = part(each);
    if (!each.isConstraint || each.constraintOid !== undefined) return numbered;
    return Object.assign({}, numbered, { constraintOid: next() });
  };
  return {
    ...table,
    columns: table.columns.map((column) =>
      lacksDefaultOid(column) ? { ...column, defaultOid: next() } : column,
    ),
    primary: index(table.primary),
    indexes: table.indexes.map(index),
    checks: table.checks.map(part),
    foreignKeys: table.foreignKeys.map(part),
    rowSecurity: withPolicyOids(table.rowSecurity, part),
  };
}

/** Assigns OIDs to policies. Returns `security` itself if all of them already have one. */
function withPolicyOids(
  security: RowSecurity | undefined,
  part: (policy: PolicyDescriptor) => PolicyDescriptor,
): RowSecurity | undefined {
  if (security === undefined || security.policies.every(({ oid }) => oid !== undefined)) {
    return security;
  }
  return { ...security, policies: security.policies.map(part) };
}
