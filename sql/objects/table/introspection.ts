/** Relations, and their columns, defaults, constraints and indexes, in the system catalogs. */
import type { RelationDescriptor } from '../../catalog/descriptors.ts';
import { columnsByName } from '../../catalog/descriptors.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import { attributeNumber, attributePosition } from '../../catalog/tables/attribute-numbers.ts';
import { notNullConstraints } from '../../catalog/tables/not-null.ts';
import { kindOf } from '../../catalog/tables/table-kinds.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type {
  FindAddress,
  Introspection,
  PartIntrospection,
} from '../../pg-catalog/introspection.ts';
import { NO_INTROSPECTION } from '../../pg-catalog/introspection.ts';
import {
  columnIn,
  partNaming,
  relationAndPart,
  relationIdentity,
  relationWithNames,
  UNNAMED,
} from '../../pg-catalog/object-naming.ts';
import { ofRelations, ofSchema } from '../../pg-catalog/row-sources.ts';
import { indexesOf } from '../../pg-catalog/table-parts.ts';
import { triggerConstraintRows } from '../trigger/introspection.ts';
import { columnsOfHolder } from './columns/kind.ts';
import { exclusionOperatorRows } from '../../pg-catalog/rows/exclusion-operators.ts';
import { inheritanceRows, partitionedTableRows } from './partitions/inheritance-rows.ts';
import {
  classRows,
  columnRows,
  constraintRows,
  defaultRows,
  indexRows,
  statisticRows,
} from './relation-rows.ts';

const findRelation: FindAddress = (schema, known, { kind, names }) => {
  const relation = relationWithNames(schema, known, names);
  if ((relation.kind === 'index' ? 'index' : kindOf(relation)) === kind)
    return { catalog: CLASS.relation, object: relation.id, column: 0 };
  const message = `"${relation.name}" is not ${kind === 'index' ? 'an' : 'a'} ${kind}`;
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message);
};

/** It covers what all relations have in common: their rows in `pg_class`, and their names. */
export const TABLE_INTROSPECTION: Introspection = {
  rows: {
    pg_class: [ofRelations(classRows)],
    pg_inherits: [ofRelations(inheritanceRows)],
    pg_partitioned_table: [ofRelations(partitionedTableRows)],
    pg_statistic: [ofRelations(statisticRows)],
  },
  identities: {
    [CLASS.relation](schema, shown, { object, column }) {
      const relation = column === 0 ? schema.relation(object) : undefined;
      return relation && relationIdentity(shown, relation);
    },
  },
  addresses: {
    table: findRelation,
    view: findRelation,
    'materialized view': findRelation,
    index: findRelation,
    sequence: findRelation,
  },
};

export const COLUMN_INTROSPECTION: PartIntrospection = {
  rows: { pg_attribute: [ofRelations(columnRows)] },
  identities: {
    [CLASS.relation](schema, shown, { object, column }) {
      const relation = schema.relation(object);
      if (relation === undefined || relation.kind === 'index') return undefined;
      const found = columnsByName(relation)[attributePosition(relation, column)];
      return found && columnIn(relationIdentity(shown, relation), found.name);
    },
  },
  addresses: {
    'table column'(schema, known, { names }) {
      const [relation, name] = relationAndPart(schema, known, names);
      const columns = relation.kind === 'index' ? [] : columnsByName(relation);
      const position = columns.findIndex((each) => each.name === name);
      if (position < 0 || relation.kind === 'index')
        throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, missingColumn(names));
      return {
        catalog: CLASS.relation,
        object: relation.id,
        column: attributeNumber(relation, position),
      };
    },
  },
  comments(holder, add) {
    for (const [i, { comment }] of columnsOfHolder(holder).entries())
      add(CLASS.relation, holder.id, comment, attributeNumber(holder, i));
  },
};

export const DEFAULT_INTROSPECTION: PartIntrospection = {
  ...NO_INTROSPECTION,
  rows: { pg_attrdef: [ofRelations(defaultRows)] },
  identities: {
    [CLASS.default](schema, shown, { object }) {
      const found = schema.default(object);
      if (found === undefined) return undefined;
      const { identity, names, description } = columnIn(
        relationIdentity(shown, found.table),
        found.column.name,
      );
      return {
        ...UNNAMED,
        kind: 'default value',
        identity: `for ${identity}`,
        names,
        description: `default value for ${description}`,
      };
    },
  },
  addresses: {
    'default value'(schema, known, { names }) {
      const [relation, name] = relationAndPart(schema, known, names);
      const columns = relation.kind === 'table' ? relation.columns : [];
      const object = columns.find((each) => each.name === name)?.defaultOid;
      if (object !== undefined) return { catalog: CLASS.default, object, column: 0 };
      throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, `default value for ${missingColumn(names)}`);
    },
  },
};

function missingColumn(names: readonly string[]): string {
  return `column "${names.at(-1)}" of relation "${names.slice(0, -1).join('.')}" does not exist`;
}

export const CONSTRAINT_INTROSPECTION: PartIntrospection = {
  rows: {
    pg_constraint: [ofRelations(constraintRows, triggerConstraintRows)],
    pg_operator: [ofSchema(exclusionOperatorRows)],
  },
  ...partNaming('table constraint', CLASS.constraint, tableConstraints, 'constraint'),
  comments(holder, add) {
    const ofTable = holder.kind === 'table' ? [...holder.checks, ...holder.foreignKeys] : [];
    if (holder.kind === 'table' && holder.columns.some(({ notNull }) => notNull !== undefined)) {
      for (const { oid, column } of notNullConstraints(holder))
        add(CLASS.constraint, oid, column.notNull?.comment);
    }
    const ofDomain = holder.kind === 'type' ? (holder.domain?.checks ?? []) : [];
    for (const { oid, comment } of [...ofTable, ...ofDomain]) add(CLASS.constraint, oid, comment);
  },
};

function tableConstraints(of: RelationDescriptor): { oid?: number | undefined; name: string }[] {
  if (of.kind !== 'table') return [];
  const keys = indexesOf(of).filter(({ isConstraint }) => isConstraint);
  return [
    ...keys.map(({ constraintOid: oid, name }) => ({ oid, name })),
    ...of.checks,
    ...of.foreignKeys,
    ...notNullConstraints(of),
    ...(of.triggers ?? []).map(({ constraint, name }) => ({ oid: constraint?.oid, name })),
  ];
}

export const INDEX_INTROSPECTION: PartIntrospection = {
  ...NO_INTROSPECTION,
  rows: { pg_index: [ofRelations(indexRows)] },
  comments(holder, add) {
    for (const index of holder.kind === 'table' ? indexesOf(holder) : []) {
      add(CLASS.relation, index.oid, index.comment);
      add(CLASS.constraint, index.constraintOid, index.constraintComment);
    }
  },
};
