/**
 * The queries behind the views of information_schema, as defined in part 11 of the SQL standard. A view column that is
 * not listed here is NULL.
 */
import {
  OWNS_RELATION,
  PRIVILEGE_QUERIES,
  CONSTRAINT_IS_VISIBLE,
  RELATION_IS_VISIBLE,
  yesNo,
} from './information-privileges.ts';
import type { ViewQuery } from './view-query.ts';
import { DOMAIN_NAME, TYPE_QUERIES, joinType, typeColumns } from './information-types.ts';
import { ROUTINE_QUERIES, hasInsteadOf } from './information-routines.ts';
import { DEFAULT_COLLATION_OID } from '../../types/text/collation.ts';

const DATABASE = 'current_database()';
const USER_SCHEMAS = `n.nspname <> 'pg_toast'`;
const RELATIONS = `FROM pg_catalog.pg_class c
  JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace`;
const CONSTRAINTS = `FROM pg_catalog.pg_constraint o
  JOIN pg_catalog.pg_class c ON c.oid = o.conrelid
  JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace`;

const CAN_INSERT = 'pg_relation_is_updatable(c.oid, false) & 8 = 8';

const TABLE_NAME = {
  table_catalog: DATABASE,
  table_schema: 'n.nspname',
  table_name: 'c.relname',
};
const CONSTRAINT_NAME = {
  constraint_catalog: DATABASE,
  constraint_schema: 'n.nspname',
  constraint_name: 'o.conname',
};

const KEY_COLUMNS = `${CONSTRAINTS}
  CROSS JOIN LATERAL unnest(o.conkey) WITH ORDINALITY AS k (number, place)
  JOIN pg_catalog.pg_attribute a ON a.attrelid = o.conrelid AND a.attnum = k.number`;
const ACTION = (column: string): string =>
  `CASE ${column} WHEN 'c' THEN 'CASCADE' WHEN 'n' THEN 'SET NULL' WHEN 'd' THEN 'SET DEFAULT'
    WHEN 'r' THEN 'RESTRICT' ELSE 'NO ACTION' END`;

/**
 * A NOT NULL constraint is shown as in PostgreSQL 15, whichever version is reported: as a check constraint whose name is
 * derived from the column.
 */
const NOT_NULL_NAME: ViewQuery['columns'] = {
  constraint_catalog: 'current_database()',
  constraint_schema: 'n.nspname',
  constraint_name: `n.oid || '_' || c.oid || '_' || a.attnum || '_not_null'`,
};
const NOT_NULLS = `FROM pg_catalog.pg_attribute a
  JOIN pg_catalog.pg_class c ON c.oid = a.attrelid
  JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
  WHERE a.attnotnull AND a.attnum > 0 AND NOT a.attisdropped AND c.relkind IN ('r', 'p')`;

export const INFORMATION_QUERIES: Readonly<Record<string, ViewQuery>> = {
  information_schema_catalog_name: { columns: { catalog_name: DATABASE }, from: '' },
  schemata: {
    columns: {
      catalog_name: DATABASE,
      schema_name: 'n.nspname',
      schema_owner: 'pg_get_userbyid(n.nspowner)',
    },
    from: `FROM pg_catalog.pg_namespace n WHERE pg_has_role(n.nspowner, 'USAGE')
      OR has_schema_privilege(n.oid, 'CREATE, USAGE')`,
  },
  tables: {
    columns: {
      ...TABLE_NAME,
      table_type: `CASE WHEN c.relpersistence = 't' THEN 'LOCAL TEMPORARY' WHEN c.relkind = 'v' THEN 'VIEW'
        ELSE 'BASE TABLE' END`,
      is_insertable_into: yesNo(`c.relkind IN ('r', 'p') OR ${CAN_INSERT}`),
      is_typed: yesNo('c.reloftype <> 0'),
      user_defined_type_catalog: `CASE WHEN c.reloftype <> 0 THEN ${DATABASE} END`,
      user_defined_type_schema: 'yn.nspname',
      user_defined_type_name: 'y.relname',
    },
    from: `${RELATIONS}
      LEFT JOIN pg_catalog.pg_class y ON y.oid = c.reloftype
      LEFT JOIN pg_catalog.pg_namespace yn ON yn.oid = y.relnamespace
      WHERE c.relkind IN ('r', 'v', 'p') AND ${USER_SCHEMAS}
      AND ${RELATION_IS_VISIBLE}`,
  },
  views: {
    columns: {
      ...TABLE_NAME,
      view_definition: `CASE WHEN ${OWNS_RELATION} THEN pg_get_viewdef(c.oid) END`,
      check_option: `CASE WHEN 'check_option=cascaded' = ANY (c.reloptions) THEN 'CASCADED'
        WHEN 'check_option=local' = ANY (c.reloptions) THEN 'LOCAL' ELSE 'NONE' END`,
      is_updatable: yesNo('pg_relation_is_updatable(c.oid, false) & 20 = 20'),
      is_insertable_into: yesNo(CAN_INSERT),
      is_trigger_updatable: hasInsteadOf(16),
      is_trigger_deletable: hasInsteadOf(8),
      is_trigger_insertable_into: hasInsteadOf(4),
    },
    from: `${RELATIONS} WHERE c.relkind = 'v' AND ${RELATION_IS_VISIBLE}`,
  },
  columns: {
    columns: {
      ...TABLE_NAME,
      column_name: 'a.attname',
      ordinal_position: 'a.attnum',
      column_default: `CASE a.attgenerated WHEN '' THEN pg_get_expr(d.adbin, d.adrelid) END`,
      is_nullable: yesNo('NOT a.attnotnull AND dt.typnotnull IS NOT TRUE'),
      ...typeColumns('coalesce(dt.typtypmod, a.atttypmod)'),
      ...DOMAIN_NAME,
      collation_catalog: `CASE WHEN o.oid IS NOT NULL THEN ${DATABASE} END`,
      collation_schema: `CASE WHEN o.oid IS NOT NULL THEN 'pg_catalog' END`,
      collation_name: 'o.collname',
      dtd_identifier: 'a.attnum',
      is_self_referencing: `'NO'`,
      is_identity: yesNo(`a.attidentity IN ('a', 'd')`),
      identity_generation: `CASE a.attidentity WHEN 'a' THEN 'ALWAYS' WHEN 'd' THEN 'BY DEFAULT' END`,
      identity_start: 's.seqstart',
      identity_increment: 's.seqincrement',
      identity_maximum: 's.seqmax',
      identity_minimum: 's.seqmin',
      identity_cycle: yesNo('s.seqcycle'),
      is_generated: `CASE a.attgenerated WHEN '' THEN 'NEVER' ELSE 'ALWAYS' END`,
      generation_expression: `CASE WHEN a.attgenerated <> '' THEN pg_get_expr(d.adbin, d.adrelid) END`,
      is_updatable: yesNo(
        `c.relkind IN ('r', 'p') OR (c.relkind = 'v' AND pg_column_is_updatable(c.oid, a.attnum, false))`,
      ),
    },
    // A NULL join key needs no lookup, so ordinary columns do not make the node build pg_depend and pg_collation.
    from: `${RELATIONS}
      JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid
      ${joinType('a.atttypid')}
      LEFT JOIN pg_catalog.pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
      LEFT JOIN pg_catalog.pg_depend p
        ON p.deptype = 'i' AND p.refclassid = 1259 AND p.refobjsubid = a.attnum
          AND p.refobjid = CASE WHEN a.attidentity IN ('a', 'd') THEN a.attrelid END
      LEFT JOIN pg_catalog.pg_sequence s ON s.seqrelid = p.objid
      LEFT JOIN pg_catalog.pg_collation o
        ON o.oid = CASE WHEN a.attcollation NOT IN (0, ${DEFAULT_COLLATION_OID}) THEN a.attcollation END
      WHERE a.attnum > 0 AND NOT a.attisdropped AND c.relkind IN ('r', 'v', 'p')
        AND (${OWNS_RELATION}
          OR has_column_privilege(c.oid, a.attnum, 'SELECT, INSERT, UPDATE, REFERENCES'))`,
  },
  element_types: {
    columns: {
      object_catalog: DATABASE,
      object_schema: 'n.nspname',
      object_name: 'c.relname',
      object_type: `CASE c.relkind WHEN 'v' THEN 'VIEW' ELSE 'TABLE' END`,
      collection_type_identifier: 'a.attnum',
      ...typeColumns('(-1)'),
      dtd_identifier: `'a' || a.attnum`,
    },
    from: `${RELATIONS}
      JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0
      JOIN pg_catalog.pg_type l ON l.oid = a.atttypid AND l.typelem <> 0 AND l.typlen = -1
      JOIN pg_catalog.pg_type t ON t.oid = l.typelem
      JOIN pg_catalog.pg_namespace tn ON tn.oid = t.typnamespace
      WHERE c.relkind IN ('r', 'v', 'p') AND ${RELATION_IS_VISIBLE}`,
  },
  sequences: {
    columns: {
      sequence_catalog: DATABASE,
      sequence_schema: 'n.nspname',
      sequence_name: 'c.relname',
      data_type: 'format_type(s.seqtypid, NULL)',
      numeric_precision: 'CASE s.seqtypid WHEN 21 THEN 16 WHEN 23 THEN 32 ELSE 64 END',
      numeric_precision_radix: '2',
      numeric_scale: '0',
      start_value: 's.seqstart',
      minimum_value: 's.seqmin',
      maximum_value: 's.seqmax',
      increment: 's.seqincrement',
      cycle_option: yesNo('s.seqcycle'),
    },
    from: `${RELATIONS} JOIN pg_catalog.pg_sequence s ON s.seqrelid = c.oid
      WHERE c.relkind = 'S' AND NOT EXISTS (SELECT 1 FROM pg_catalog.pg_depend p
        WHERE p.classid = 1259 AND p.objid = c.oid AND p.deptype = 'i')
        AND (${OWNS_RELATION} OR has_sequence_privilege(c.oid, 'SELECT, UPDATE, USAGE'))`,
  },
  table_constraints: {
    columns: {
      ...CONSTRAINT_NAME,
      ...TABLE_NAME,
      constraint_type: `CASE o.contype WHEN 'c' THEN 'CHECK' WHEN 'f' THEN 'FOREIGN KEY'
        WHEN 'p' THEN 'PRIMARY KEY' WHEN 'u' THEN 'UNIQUE' END`,
      is_deferrable: yesNo('o.condeferrable'),
      initially_deferred: yesNo('o.condeferred'),
      enforced: yesNo(`o.convalidated OR pg_get_constraintdef(o.oid) NOT LIKE '% NOT ENFORCED'`),
      nulls_distinct: `CASE WHEN o.contype = 'u' THEN 'YES' END`,
    },
    from: `${CONSTRAINTS} WHERE o.contype NOT IN ('x', 't', 'n') AND ${CONSTRAINT_IS_VISIBLE}`,
    and: {
      columns: {
        ...NOT_NULL_NAME,
        ...TABLE_NAME,
        constraint_type: `'CHECK'`,
        is_deferrable: `'NO'`,
        initially_deferred: `'NO'`,
        enforced: `'YES'`,
      },
      from: `${NOT_NULLS} AND ${CONSTRAINT_IS_VISIBLE}`,
    },
  },
  check_constraints: {
    columns: {
      ...CONSTRAINT_NAME,
      check_clause: `substring(pg_get_constraintdef(o.oid) FROM 7)`,
    },
    from: `FROM pg_catalog.pg_constraint o
      JOIN pg_catalog.pg_namespace n ON n.oid = o.connamespace
      LEFT JOIN pg_catalog.pg_class c ON c.oid = o.conrelid
      LEFT JOIN pg_catalog.pg_type t ON t.oid = o.contypid
      WHERE o.contype = 'c' AND pg_has_role(coalesce(c.relowner, t.typowner), 'USAGE')`,
    and: {
      columns: { ...NOT_NULL_NAME, check_clause: `a.attname || ' IS NOT NULL'` },
      from: `${NOT_NULLS} AND ${OWNS_RELATION}`,
    },
  },
  key_column_usage: {
    columns: {
      ...CONSTRAINT_NAME,
      ...TABLE_NAME,
      column_name: 'a.attname',
      ordinal_position: 'k.place',
      position_in_unique_constraint: `CASE WHEN o.contype = 'f' THEN k.place END`,
    },
    from: `${KEY_COLUMNS} WHERE o.contype IN ('p', 'u', 'f') AND (${OWNS_RELATION}
      OR has_column_privilege(c.oid, a.attnum, 'SELECT, INSERT, UPDATE, REFERENCES'))`,
  },
  constraint_column_usage: {
    columns: { ...TABLE_NAME, column_name: 'a.attname', ...CONSTRAINT_NAME },
    from: `FROM pg_catalog.pg_constraint o
      JOIN pg_catalog.pg_class c ON c.oid = CASE o.contype WHEN 'f' THEN o.confrelid ELSE o.conrelid END
      JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
      JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid
        AND a.attnum = ANY (CASE o.contype WHEN 'f' THEN o.confkey ELSE o.conkey END)
      WHERE o.contype <> 'n' AND ${OWNS_RELATION}`,
  },
  constraint_table_usage: {
    columns: { ...TABLE_NAME, ...CONSTRAINT_NAME },
    from: `FROM pg_catalog.pg_constraint o
      JOIN pg_catalog.pg_class c ON c.oid = CASE o.contype WHEN 'f' THEN o.confrelid ELSE o.conrelid END
      JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE o.contype IN ('f', 'p', 'u')
        AND ${OWNS_RELATION}`,
  },
  referential_constraints: {
    columns: {
      ...CONSTRAINT_NAME,
      unique_constraint_catalog: DATABASE,
      unique_constraint_schema: 'un.nspname',
      unique_constraint_name: 'u.relname',
      match_option: `CASE o.confmatchtype WHEN 'f' THEN 'FULL' WHEN 'p' THEN 'PARTIAL' ELSE 'NONE' END`,
      update_rule: ACTION('o.confupdtype'),
      delete_rule: ACTION('o.confdeltype'),
    },
    from: `${CONSTRAINTS}
      LEFT JOIN pg_catalog.pg_class u ON u.oid = o.conindid
      LEFT JOIN pg_catalog.pg_namespace un ON un.oid = u.relnamespace
      WHERE o.contype = 'f' AND ${CONSTRAINT_IS_VISIBLE}`,
  },
  collations: {
    columns: {
      collation_catalog: DATABASE,
      collation_schema: 'n.nspname',
      collation_name: 'o.collname',
      pad_attribute: `'NO PAD'`,
    },
    from: 'FROM pg_catalog.pg_collation o JOIN pg_catalog.pg_namespace n ON n.oid = o.collnamespace',
  },
  character_sets: {
    columns: {
      character_set_name: `'UTF8'`,
      character_repertoire: `'UCS'`,
      form_of_use: `'UTF8'`,
      default_collate_catalog: DATABASE,
    },
    from: '',
  },
  ...TYPE_QUERIES,
  ...ROUTINE_QUERIES,
  ...PRIVILEGE_QUERIES,
};
