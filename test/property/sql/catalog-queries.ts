/** Generates catalog queries that use few of their columns and joins, or that scan a part of `pg_attribute`. */
import { must } from '../../../base/assert.ts';
import { FIRST_OBJECT_ID } from '../../../sql/catalog/store/catalog-keys.ts';
import { systemRelation, systemRelations } from '../../../sql/catalog/system/system-table.ts';

type Pick = <T>(from: readonly T[]) => T;

/** The columns to join on: relation OIDs and small numbers. Some combinations are unique keys, and most are not. */
const JOINED = [
  { table: 'pg_class', oids: ['oid'], number: 'relnatts' },
  { table: 'pg_attribute', oids: ['attrelid'], number: 'attnum' },
  { table: 'pg_attrdef', oids: ['adrelid'], number: 'adnum' },
  { table: 'pg_index', oids: ['indexrelid', 'indrelid'], number: 'indnatts' },
  { table: 'pg_constraint', oids: ['conrelid', 'confrelid'], number: 'coninhcount' },
  { table: 'pg_depend', oids: ['objid', 'refobjid'], number: 'refobjsubid' },
  { table: 'pg_sequence', oids: ['seqrelid'], number: 'seqcache' },
] as const;

const VIEWS = [
  ['information_schema', 'columns', 'table_schema'],
  ['information_schema', 'tables', 'table_schema'],
  ['information_schema', 'sequences', 'sequence_schema'],
  ['pg_catalog', 'pg_indexes', 'schemaname'],
  ['pg_catalog', 'pg_tables', 'schemaname'],
] as const;

/** Each uses the columns `x` and `y` of `q` in another way. */
const USES: readonly ((q: string) => string)[] = [
  (q) => `SELECT x FROM ${q}`,
  (q) => `SELECT count(*) FROM ${q}`,
  (q) => `SELECT x FROM ${q} WHERE y IS NULL`,
  (q) => `SELECT count(y) FROM ${q} GROUP BY x`,
  (q) => `SELECT x FROM ${q} ORDER BY y, x LIMIT 5`,
  (q) => `SELECT x, (SELECT y) FROM ${q}`,
  (q) => `SELECT x FROM ${q} WHERE EXISTS (SELECT FROM pg_am WHERE amname > y)`,
  (q) => `SELECT n FROM ${q}, generate_series(0, length(y) % 3) n`,
  (q) => `SELECT x, count(*) OVER (PARTITION BY y) FROM ${q}`,
  (q) => `SELECT x FROM (SELECT DISTINCT x, y FROM ${q}) d`,
  (q) => `SELECT x FROM (SELECT x, y FROM ${q} UNION SELECT '', '') u`,
  (q) => `WITH w AS MATERIALIZED (SELECT x, y FROM ${q}) SELECT y FROM w`,
];

export function randomCatalogQuery(pick: Pick): string {
  const source = pick([joins, joins, joins, view, attributes])(pick);
  return pick(USES)(`(${source}) q`);
}

function anyColumn(pick: Pick, schema: string, name: string): string {
  const { columns } = must(systemRelation(schema, name));
  return pick(columns.filter((column) => !('isHidden' in column && column.isHidden))).name;
}

function joins(pick: Pick): string {
  const tables = Array.from({ length: pick([2, 3]) }, (_, i) => ({ ...pick(JOINED), as: `t${i}` }));
  const from = tables.map(({ table, oids, number, as }, i) => {
    if (i === 0) return `(SELECT * FROM ${table} WHERE ${oids[0]} >= ${FIRST_OBJECT_ID}) ${as}`;
    const left = pick(tables.slice(0, i));
    const own = `${as}.${pick(oids)}`;
    const onOid = `${own} = nullif(${left.as}.${pick(left.oids)}, 0::oid)`;
    const more = pick([
      'true',
      `${as}.${number} = ${left.as}.${left.number}`,
      `${as}.${number} = ${as}.${number}`,
      `${as}.${number} >= ${left.as}.${left.number}`,
    ]);
    return `${pick(['LEFT', 'LEFT', 'LEFT', 'INNER', 'FULL'])} JOIN ${table} ${as} ON ${onOid} AND ${more}`;
  });
  const column = (): string => {
    const { table, as } = pick([must(tables[0]), pick(tables)]);
    return `${as}.${anyColumn(pick, 'pg_catalog', table)}::text`;
  };
  return `SELECT ${column()} x, ${column()} y FROM ${from.join(' ')}`;
}

function view(pick: Pick): string {
  const [schema, name, schemaColumn] = pick(VIEWS);
  const column = (): string => `${anyColumn(pick, schema, name)}::text`;
  return `SELECT ${column()} x, ${column()} y FROM ${schema}.${name}
    WHERE ${schemaColumn} NOT IN ('pg_catalog', 'information_schema')`;
}

function attributes(pick: Pick): string {
  const bound = pick([12_000, FIRST_OBJECT_ID - 1, FIRST_OBJECT_ID, FIRST_OBJECT_ID + 40]);
  return `SELECT attrelid::text x, attname::text y FROM pg_attribute
    WHERE attrelid ${pick(['>', '>='])} ${bound} ORDER BY attrelid ${pick(['ASC', 'DESC'])}`;
}

/** Returns the name of each unique index of a system table that has a key twice. */
export const DUPLICATE_KEYS = systemRelations()
  .filter((relation) => relation.kind === 'table')
  .flatMap((table) =>
    table.indexes
      .filter(({ isUnique }) => isUnique)
      .map(({ name, columns }) => {
        const key = columns.map(
          ({ columnId }) => must(table.columns.find(({ id }) => id === columnId)).name,
        );
        return `SELECT '${name}' FROM ${table.name} GROUP BY (${key.join(', ')}, 0)::text HAVING count(*) > 1`;
      }),
  )
  .join('; ');
