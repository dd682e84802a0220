/**
 * NOT NULL as a named constraint, as PostgreSQL 18 has it. A column stores only a name that the user has given. Other
 * names and all OIDs are derived, so the tables of older releases have these constraints too.
 */
import type { ColumnDescriptor, TableDescriptor } from '../descriptors.ts';
import { namedIndexes } from '../descriptors.ts';
import { FIRST_OBJECT_ID } from '../store/catalog-keys.ts';
import { chooseName } from './constraint-names.ts';
import { notNullOid } from './part-oids.ts';

interface NotNullConstraint {
  readonly oid: number;
  readonly name: string;
  readonly column: ColumnDescriptor;
}

/** Checks whether new rows must have a value in the column. */
export function rejectsNull({ isNotNull, notNull }: ColumnDescriptor): boolean {
  return isNotNull || notNull?.isNotValidated === true;
}

export function withNotNull(
  column: ColumnDescriptor,
  name = column.notNull?.name,
): ColumnDescriptor {
  const comment = column.notNull?.comment;
  const notNull = (name ?? comment) === undefined ? undefined : { name, comment };
  return { ...column, isNotNull: true, notNull };
}

/** PostgreSQL 15 accepts any name for NOT NULL. A name that another constraint has is therefore replaced, not refused. */
export function notNullConstraints(table: TableDescriptor): readonly NotNullConstraint[] {
  if (table.id < FIRST_OBJECT_ID) return [];
  const keys = namedIndexes(table).filter(({ isConstraint }) => isConstraint);
  const taken = new Set([...table.checks, ...table.foreignKeys, ...keys].map(({ name }) => name));
  return table.columns.flatMap((column, ordinal) => {
    if (column.isHidden || !rejectsNull(column)) return [];
    const given = column.notNull?.name;
    const parts = { table: table.name, columns: [column.name], label: 'not_null' };
    const name = given === undefined || taken.has(given) ? chooseName(parts, taken) : given;
    taken.add(name);
    return { oid: notNullOid(table, ordinal), name, column };
  });
}
