/** The parts of information_schema that describe column types, domains and composite types. */
import type { ViewQuery } from './view-query.ts';

const DATABASE = 'current_database()';

/** Returns the expressions for `data_type` and related columns, for a pg_type row `t` and a type modifier. */
export function typeColumns(modifier: string): ViewQuery['columns'] {
  const digits = `(((${modifier}) - 4) >> 16) & 65535`;
  return {
    data_type: `CASE WHEN t.typelem <> 0 AND t.typlen = -1 THEN 'ARRAY'
      WHEN t.typnamespace = 11 THEN format_type(t.oid, NULL) ELSE 'USER-DEFINED' END`,
    character_maximum_length: `CASE WHEN t.typname IN ('bit', 'varbit') AND ${modifier} > 0 THEN ${modifier}
      WHEN t.typname IN ('varchar', 'bpchar') AND ${modifier} > 4
      THEN ${modifier} - 4 END`,
    character_octet_length: `CASE WHEN t.typname IN ('varchar', 'bpchar') AND ${modifier} > 4
      THEN 4 * (${modifier} - 4) WHEN t.typname IN ('varchar', 'bpchar', 'text') THEN 1073741824 END`,
    numeric_precision: `CASE t.typname WHEN 'int2' THEN 16 WHEN 'int4' THEN 32 WHEN 'int8' THEN 64
      WHEN 'float4' THEN 24 WHEN 'float8' THEN 53
      WHEN 'numeric' THEN CASE WHEN ${modifier} > 0 THEN ${digits} END END`,
    numeric_precision_radix: `CASE WHEN t.typname IN ('int2', 'int4', 'int8', 'float4', 'float8') THEN 2
      WHEN t.typname = 'numeric' THEN 10 END`,
    numeric_scale: `CASE WHEN t.typname IN ('int2', 'int4', 'int8') THEN 0
      WHEN t.typname = 'numeric' AND ${modifier} > 0 THEN (${modifier} - 4) & 65535 END`,
    datetime_precision: `CASE WHEN t.typname = 'date' THEN 0
      WHEN t.typname IN ('time', 'timetz', 'timestamp', 'timestamptz')
        THEN CASE WHEN ${modifier} < 0 THEN 6 ELSE ${modifier} END
      WHEN t.typname = 'interval'
        THEN CASE WHEN ${modifier} < 0 OR ${modifier} & 65535 = 65535 THEN 6 ELSE ${modifier} & 65535 END END`,
    udt_catalog: DATABASE,
    udt_schema: 'tn.nspname',
    udt_name: 't.typname',
  };
}

/**
 * Returns the pg_type joins for a type OID. `dt` is the type if it is a domain. `t` is the domain's base type, or else
 * the type itself.
 */
export function joinType(oid: string): string {
  return `LEFT JOIN pg_catalog.pg_type dt ON dt.oid = ${oid} AND dt.typtype = 'd'
      LEFT JOIN pg_catalog.pg_namespace dn ON dn.oid = dt.typnamespace
      JOIN pg_catalog.pg_type t ON t.oid = coalesce(dt.typbasetype, ${oid})
      JOIN pg_catalog.pg_namespace tn ON tn.oid = t.typnamespace`;
}

export const DOMAIN_NAME: ViewQuery['columns'] = {
  domain_catalog: `CASE WHEN dt.oid IS NOT NULL THEN ${DATABASE} END`,
  domain_schema: 'dn.nspname',
  domain_name: 'dt.typname',
};

const COLLATION: ViewQuery['columns'] = {
  collation_catalog: `CASE WHEN o.oid IS NOT NULL THEN ${DATABASE} END`,
  collation_schema:
    '(SELECT x.nspname FROM pg_catalog.pg_namespace x WHERE x.oid = o.collnamespace)',
  collation_name: 'o.collname',
};

function joinCollation(oid: string): string {
  return `LEFT JOIN pg_catalog.pg_collation o ON o.oid = ${oid} AND o.collname <> 'default'`;
}

function typeIsVisible(type: string): string {
  return `(pg_has_role(${type}.typowner, 'USAGE') OR has_type_privilege(${type}.oid, 'USAGE'))`;
}

const DOMAINS = `FROM pg_catalog.pg_type dt
  JOIN pg_catalog.pg_namespace dn ON dn.oid = dt.typnamespace AND dt.typtype = 'd'
  JOIN pg_catalog.pg_type t ON t.oid = dt.typbasetype
  JOIN pg_catalog.pg_namespace tn ON tn.oid = t.typnamespace`;
const COMPOSITES = `FROM pg_catalog.pg_class c
  JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace AND c.relkind = 'c'
  JOIN pg_catalog.pg_type ct ON ct.oid = c.reltype`;
const COLUMNS = `FROM pg_catalog.pg_class c
  JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace AND c.relkind IN ('r', 'v', 'p')
  JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
  ${joinType('a.atttypid')}`;
const COLUMN_NAME = {
  table_catalog: DATABASE,
  table_schema: 'n.nspname',
  table_name: 'c.relname',
  column_name: 'a.attname',
};
const UDT_NAME = { udt_catalog: DATABASE, udt_schema: 'tn.nspname', udt_name: 't.typname' };

export const TYPE_QUERIES: Readonly<Record<string, ViewQuery>> = {
  domains: {
    columns: {
      ...DOMAIN_NAME,
      ...typeColumns('dt.typtypmod'),
      ...COLLATION,
      domain_default: 'pg_get_expr(dt.typdefaultbin, 0)',
      dtd_identifier: '1',
    },
    from: `${DOMAINS} ${joinCollation('dt.typcollation')} WHERE ${typeIsVisible('dt')}`,
  },
  domain_constraints: {
    columns: {
      constraint_catalog: DATABASE,
      constraint_schema: 'dn.nspname',
      constraint_name: 'k.conname',
      ...DOMAIN_NAME,
      is_deferrable: `'NO'`,
      initially_deferred: `'NO'`,
    },
    from: `${DOMAINS} JOIN pg_catalog.pg_constraint k ON k.contypid = dt.oid WHERE ${typeIsVisible('dt')}`,
  },
  domain_udt_usage: {
    columns: { ...UDT_NAME, ...DOMAIN_NAME },
    from: `${DOMAINS} WHERE pg_has_role(t.typowner, 'USAGE')`,
  },
  column_domain_usage: {
    columns: { ...DOMAIN_NAME, ...COLUMN_NAME },
    from: `${COLUMNS} WHERE pg_has_role(dt.typowner, 'USAGE')`,
  },
  column_udt_usage: {
    columns: { ...UDT_NAME, ...COLUMN_NAME },
    from: `${COLUMNS} WHERE pg_has_role(t.typowner, 'USAGE')`,
  },
  user_defined_types: {
    columns: {
      user_defined_type_catalog: DATABASE,
      user_defined_type_schema: 'n.nspname',
      user_defined_type_name: 'c.relname',
      user_defined_type_category: `'STRUCTURED'`,
      is_instantiable: `'YES'`,
    },
    from: `${COMPOSITES} WHERE ${typeIsVisible('ct')}`,
  },
  attributes: {
    columns: {
      ...typeColumns('a.atttypmod'),
      ...COLLATION,
      udt_schema: 'n.nspname',
      udt_name: 'c.relname',
      attribute_name: 'a.attname',
      ordinal_position: 'a.attnum',
      is_nullable: `CASE WHEN t.typnotnull THEN 'NO' ELSE 'YES' END`,
      attribute_udt_catalog: DATABASE,
      attribute_udt_schema: 'tn.nspname',
      attribute_udt_name: 't.typname',
      dtd_identifier: 'a.attnum',
      is_derived_reference_attribute: `'NO'`,
    },
    from: `${COMPOSITES}
      JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid
      JOIN pg_catalog.pg_type t ON t.oid = a.atttypid
      JOIN pg_catalog.pg_namespace tn ON tn.oid = t.typnamespace
      ${joinCollation('a.attcollation')} WHERE ${typeIsVisible('ct')}`,
  },
};
