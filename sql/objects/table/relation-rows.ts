/**
 * Builds the system catalog rows for relations: tables, views and sequences, with their columns, indexes and
 * constraints.
 */
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import { must } from '../../../base/assert.ts';
import type {
  CheckDescriptor,
  ColumnDescriptor,
  ConstraintTiming,
  ForeignKeyDescriptor,
  IndexDescriptor,
  TableDescriptor,
  ViewDescriptor,
} from '../../catalog/descriptors.ts';
import { attributeNumber, droppedNumbers } from '../../catalog/tables/attribute-numbers.ts';
import { notNullConstraints, rejectsNull } from '../../catalog/tables/not-null.ts';
import { listArray } from '../../types/arrays/array.ts';
import { encodeArray } from '../../types/arrays/array-text.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { BOOL, INT8, typeOid } from '../../types/sql-type.ts';
import type { Acl } from '../../catalog/roles/acl.ts';
import { INITIAL_ROLES } from '../../catalog/roles/roles-descriptor.ts';
import { aclTexts, ownedColumns } from '../../catalog/system/owned-columns.ts';
import { columnsOfSql, deparseDefault } from '../../pg-catalog/deparse/deparse-expressions.ts';
import { allColumnsOf, columnNumbers, indexesOf, isPrimary } from '../../pg-catalog/table-parts.ts';
import type { ReferencedKey } from '../../pg-catalog/referenced-keys.ts';
import type { RelationFacts } from '../../pg-catalog/relation-facts.ts';
import type { Relation, SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import { withIndexes } from '../../pg-catalog/schema-snapshot.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { isSystemRelation, isSystemView } from '../../catalog/system/system-table.ts';
import { collationOf, typeLayout } from '../../catalog/system/type-facts.ts';
import { METHOD_OIDS } from '../../catalog/tables/operator-classes.ts';
import { classOidOf } from '../../pg-catalog/rows/operator-class-rows.ts';
import { materializedOf, persistenceOf } from '../../catalog/tables/table-kinds.ts';
import { exclusionOperators } from '../../pg-catalog/rows/exclusion-operators.ts';
import { namedPart } from '../../types/user-types.ts';
import {
  isExclusion,
  isShownAsUnique,
  isWrittenAsExclude,
} from '../../catalog/tables/exclusion.ts';
import {
  inheritanceColumns,
  inheritedCheck,
  inheritedColumn,
  inheritedKey,
  inheritedNotNull,
} from './partitions/inheritance-rows.ts';
import { typeLength } from '../../types/type-registry.ts';
import { BLOCK_BYTES } from '../../functions/system/stored-size-functions.ts';

const HEAP = 2;
/** Bits of `pg_index.indoption`. */
const DESCENDING = 1;
const NULLS_FIRST = 2;

export function* classRows(facts: RelationFacts): Iterable<SystemRow> {
  const { relation, namespace, roles = INITIAL_ROLES } = facts;
  for (const each of withIndexes(relation)) {
    const owned = each.kind === 'index' ? { owner: relation.owner } : relation;
    yield {
      oid: each.id,
      relname: each.name,
      relnamespace: namespace,
      reltype: each.kind === 'table' || each.kind === 'view' ? each.id : 0,
      reloftype: each.kind === 'table' ? each.traits?.ofTypeId : 0,
      ...ownedColumns(roles, { owner: 'relowner', acl: 'relacl' }, owned),
      relfilenode: each.id,
      relpersistence: persistenceOf(relation).charAt(0),
      relispopulated: each.kind === 'index' || materializedOf(each)?.isPopulated !== false,
      ...classFacts(each, facts),
      ...inheritanceColumns(each),
    };
  }
}

function viewOptions({ options = [], checkOption }: ViewDescriptor): readonly string[] | null {
  const all = [...options, ...(checkOption === undefined ? [] : [`check_option=${checkOption}`])];
  return all.length === 0 ? null : all;
}

function classFacts(relation: Relation, { isReferenced }: RelationFacts): SystemRow {
  switch (relation.kind) {
    case 'view':
      return {
        relkind: 'v',
        relnatts: relation.columns.length,
        relhasrules: true,
        relreplident: 'n',
        relhastriggers: relation.triggers !== undefined,
        reloptions: viewOptions(relation),
      };
    case 'table':
      if (isSystemView(relation)) {
        const relnatts = columnNumbers(relation).size;
        return { relkind: 'v', relnatts, relhasrules: true, relreplident: 'n' };
      }
      return {
        relkind: materializedOf(relation) === undefined ? 'r' : 'm',
        relhasrules: materializedOf(relation) !== undefined,
        relam: HEAP,
        relpages: estimatedBlocks(relation),
        reltuples: estimatedRows(relation),
        reloptions:
          relation.parameters && Object.entries(relation.parameters).map((each) => each.join('=')),
        relnatts: columnNumbers(relation).size + droppedNumbers(relation).length,
        relchecks: relation.checks.length,
        relhasindex: indexesOf(relation).length > 0,
        relhastriggers:
          relation.foreignKeys.length > 0 || isReferenced || relation.triggers !== undefined,
        relrowsecurity: relation.rowSecurity?.isEnabled === true,
        relforcerowsecurity: relation.rowSecurity?.isForced === true,
        relreplident: isSystemRelation(relation)
          ? 'n'
          : (relation.traits?.replicaIdentity ?? 'default').charAt(0),
      };
    case 'index':
      return {
        relkind: 'i',
        relam: METHOD_OIDS[relation.index.method ?? 'btree'],
        reloptions: relation.index.parameters,
        relnatts: allColumnsOf(relation.index).length,
        relreplident: 'n',
      };
    case 'sequence':
      return {
        relkind: 'S',
        relpages: 1,
        reltuples: 1,
        relnatts: 3,
        relreplident: 'n',
        reloptions: relation.isUnordered && ['order=false'],
      };
  }
}

/** The assumed size of a value of variable length. */
const VALUE_BYTES = 32;

/** Tools compute ranges of `ctid` from `relpages`, so it must not be 0 if ANALYZE has found rows. */
function estimatedBlocks({ statistics, columns }: TableDescriptor): number {
  if (statistics === undefined) return 0;
  const width = columns.reduce(
    (sum, { type }) => sum + (typeLength(type) > 0 ? typeLength(type) : VALUE_BYTES),
    0,
  );
  return Math.min(Math.ceil((statistics.rows * width) / BLOCK_BYTES), 2 ** 31 - 1);
}

/** If more than this fraction of the rows are distinct, `stadistinct` holds the negated fraction instead of a count. */
const DISTINCT_PART = 0.1;

/** Values of `pg_statistic.stakind`. */
const COMMON_VALUES = 1;
const CORRELATION = 3;

/** Yields the `pg_statistic` rows for the statistics that ANALYZE collected. */
export function* statisticRows({ relation }: RelationFacts): Iterable<SystemRow> {
  if (relation.kind !== 'table' || relation.statistics === undefined) return;
  const { rows, columns } = relation.statistics;
  for (const [id, number] of columnNumbers(relation)) {
    const found = columns[id];
    if (found === undefined) continue;
    const part = found.distinct / rows;
    const { common, correlation } = found;
    yield {
      starelid: relation.id,
      staattnum: number,
      stanullfrac: found.nullFraction,
      stadistinct: part > DISTINCT_PART ? -part : found.distinct,
      ...(correlation !== undefined && { stakind3: CORRELATION, stanumbers3: [correlation] }),
      ...(common !== undefined && {
        stakind1: COMMON_VALUES,
        stanumbers1: common.map(({ fraction }) => fraction),
        stavalues1: encodeArray(
          listArray(common.map(({ text }) => text)),
          (text) => text as string,
        ),
      }),
    };
  }
}

export function columnRows({ relation, roles, others }: RelationFacts): Iterable<SystemRow> {
  const dropped = droppedNumbers(relation).map((number) => ({
    ...attribute(relation.id, { name: `........pg.dropped.${number}........`, type: INT8, number }),
    atttypid: 0,
    attstattarget: 0,
    attisdropped: true,
  }));
  return [...withIndexes(relation).flatMap((each) => columnsOf(each, others, roles)), ...dropped];
}

function columnsOf(
  relation: Relation,
  others: RelationFacts['others'],
  roles = INITIAL_ROLES,
): readonly SystemRow[] {
  // The privileges on system relations are fixed. They are not shown, so that dumps leave them out.
  const aclOf = ({ acl }: { readonly acl?: Acl | undefined }): SystemRow =>
    acl === undefined || isSystemRelation(relation) ? {} : { attacl: aclTexts(roles, acl) };
  switch (relation.kind) {
    case 'view':
      return relation.columns.map((column, i) => ({
        ...attribute(relation.id, { ...column, number: i + 1 }),
        atthasdef: column.defaultSql !== undefined,
        ...aclOf(column),
      }));
    case 'table':
      return relation.columns
        .filter((column) => !column.isHidden)
        .map((column, i) => ({
          ...attribute(relation.id, {
            name: column.name,
            type: column.type,
            number: attributeNumber(relation, i),
          }),
          attnotnull: rejectsNull(column),
          atthasdef: hasDefault(column),
          attidentity: identityOf(column),
          attgenerated: column.generatedSql === undefined ? '' : column.isVirtual ? 'v' : 's',
          ...tuningColumns(column),
          ...inheritedColumn(relation, column, others),
          ...aclOf(column),
        }));
    case 'index':
      return allColumnsOf(relation.index).map(({ columnId, expression }, i) => {
        const column = relation.table.columns.find(({ id }) => id === columnId);
        const { name, type } = must(column ?? (expression && { ...expression, name: 'expr' }));
        return attribute(relation.id, { name, type, number: i + 1 });
      });
    case 'sequence': {
      const columns: readonly (readonly [string, SqlType])[] = [
        ['last_value', INT8],
        ['log_cnt', INT8],
        ['is_called', BOOL],
      ];
      return columns.map(([name, type], i) => ({
        ...attribute(relation.id, { name, type, number: i + 1 }),
        attnotnull: true,
      }));
    }
  }
}

export function attribute(
  relation: number,
  column: { readonly name: string; readonly type: SqlType; readonly number: number },
): SystemRow {
  const { length, isByValue, align, storage } = typeLayout(column.type);
  return {
    attrelid: relation,
    attname: column.name,
    atttypid: typeOid(column.type),
    atttypmod: column.type.domain === undefined ? column.type.modifier : -1,
    attstattarget: -1,
    attlen: length,
    attnum: column.number,
    attndims: namedPart(column.type) === column.type ? 0 : 1,
    attcacheoff: -1,
    attbyval: isByValue,
    attalign: align,
    attstorage: storage,
    attislocal: true,
    attcollation: collationOf(column.type),
  };
}

function tuningColumns({ tuning = {} }: ColumnDescriptor): SystemRow {
  const { statisticsTarget = -1, storage, compression = '', options } = tuning;
  const row = { attstattarget: statisticsTarget, attcompression: compression, attoptions: options };
  return storage === undefined ? row : { ...row, attstorage: storage };
}

function identityOf({ identity }: ColumnDescriptor): string {
  if (identity === undefined) return '';
  return identity === 'always' ? 'a' : 'd';
}

/** Returns true if the column has a `pg_attrdef` row. An identity column's sequence does not count as a default. */
function hasDefault({ defaultSql, generatedSql, identity }: ColumnDescriptor): boolean {
  return (defaultSql ?? generatedSql) !== undefined && identity === undefined;
}

export function* defaultRows({ relation: table }: RelationFacts): Iterable<SystemRow> {
  for (const [i, column] of table.kind === 'view' ? table.columns.entries() : []) {
    const { defaultOid: oid } = column;
    if (oid !== undefined)
      yield { oid, adrelid: table.id, adnum: i + 1, adbin: deparseDefault(column) };
  }
  if (table.kind !== 'table') return;
  const numbers = columnNumbers(table);
  for (const column of table.columns) {
    if (!hasDefault(column)) continue;
    yield {
      oid: must(column.defaultOid),
      adrelid: table.id,
      adnum: must(numbers.get(column.id)),
      adbin: deparseDefault(column),
    };
  }
}

export function* indexRows({ relation: table }: RelationFacts): Iterable<SystemRow> {
  if (table.kind !== 'table') return;
  const numbers = columnNumbers(table);
  for (const index of indexesOf(table)) {
    const types = index.columns.map(({ columnId, expression }) => {
      return expression?.type ?? typeOf(table, columnId);
    });
    const expressions = index.columns.flatMap(({ expression }) => expression?.sql ?? []);
    yield {
      indexrelid: must(index.oid),
      indrelid: table.id,
      indnatts: allColumnsOf(index).length,
      indnkeyatts: index.columns.length,
      indisunique: isShownAsUnique(index),
      indisexclusion: isExclusion(index),
      indisprimary: isPrimary(table, index),
      indimmediate: index.timing === undefined,
      indisvalid: index.isBuilding !== true && index.lacksParts !== true,
      indisready: true,
      indislive: true,
      indnullsnotdistinct: index.areNullsEqual === true,
      indisclustered: index.isClustered === true,
      indisreplident: index.isReplicaIdentity === true,
      indkey: allColumnsOf(index).map(({ columnId }) => numbers.get(columnId) ?? 0),
      indexprs: expressions.length === 0 ? undefined : expressions.join(', '),
      indpred: index.where,
      indcollation: types.map((type, i) => index.columns[i]?.collationId ?? collationOf(type)),
      indclass: index.columns.map((column) => classOidOf(table, index, column)),
      indoption: index.columns.map(
        (column) =>
          (column.isDescending ? DESCENDING : 0) | (column.isNullsFirst ? NULLS_FIRST : 0),
      ),
    };
  }
}

function typeOf(table: TableDescriptor, columnId: number): SqlType {
  return must(table.columns.find(({ id }) => id === columnId)).type;
}

// -- constraints ------------------------------------------------------------------------------------------------------

export function* constraintRows(
  facts: RelationFacts,
  { version }: SchemaSnapshot,
): Iterable<SystemRow> {
  const { relation: table, namespace } = facts;
  if (table.kind !== 'table') return;
  const all = [
    ...table.checks.map((check) => ({
      ...checkRow(table, check),
      ...inheritedCheck(table, check, facts.others),
    })),
    ...indexesOf(table)
      .filter((index) => index.isConstraint)
      .map((index) => ({ ...keyRow(table, index), ...inheritedKey(table, index, facts.others) })),
    ...table.foreignKeys.map((key, i) => ({
      ...foreignKeyRow(table, key, must(facts.referencedKeys[i])),
      ...inheritedKey(table, key, facts.others),
    })),
    ...(version === 15 ? [] : notNullRows(table, facts)),
  ];
  for (const row of all) {
    yield {
      connamespace: namespace,
      conrelid: table.id,
      convalidated: true,
      conenforced: true,
      conislocal: true,
      confupdtype: ' ',
      confdeltype: ' ',
      confmatchtype: ' ',
      ...row,
    };
  }
}

function notNullRows(table: TableDescriptor, { others }: RelationFacts): SystemRow[] {
  return notNullConstraints(table).map(({ oid, name, column }) => ({
    oid,
    conname: name,
    contype: 'n',
    convalidated: column.isNotNull,
    conkey: [must(columnNumbers(table).get(column.id))],
    ...inheritedNotNull(table, column, others),
  }));
}

/** -1 means unknown. ANALYZE stores no statistics for an empty table, and none for a partitioned one, however large. */
function estimatedRows(table: TableDescriptor): number {
  return table.statistics?.rows ?? (table.analyses === undefined || isPartitioned(table) ? -1 : 0);
}

function checkRow(table: TableDescriptor, check: CheckDescriptor): SystemRow {
  const numbers = columnNumbers(table);
  // PostgreSQL lists the columns in the order of their first use.
  const used = [...columnsOfSql(check.sql)].flatMap((name) =>
    table.columns.filter((column) => column.name === name && !column.isHidden),
  );
  return {
    oid: must(check.oid),
    conname: check.name,
    contype: 'c',
    convalidated: check.isNotValidated !== true,
    conkey: used.map((column) => must(numbers.get(column.id))),
    conbin: check.sql,
    conenforced: !check.isNotEnforced,
  };
}

function keyRow(table: TableDescriptor, index: IndexDescriptor): SystemRow {
  const numbers = columnNumbers(table);
  return {
    oid: must(index.constraintOid),
    conname: index.name,
    contype: isPrimary(table, index) ? 'p' : isWrittenAsExclude(index) ? 'x' : 'u',
    conperiod: index.isTemporal,
    conexclop: isExclusion(index)
      ? exclusionOperators(table, index).map(({ oid }) => oid)
      : undefined,
    ...timingRow(index.timing),
    connoinherit: true,
    conindid: must(index.oid),
    conkey: index.columns.map(({ columnId }) => numbers.get(columnId) ?? 0),
  };
}

function timingRow(timing: ConstraintTiming | undefined): SystemRow {
  return { condeferrable: timing !== undefined, condeferred: timing === 'deferred' };
}

const ACTIONS = {
  'no action': 'a',
  restrict: 'r',
  cascade: 'c',
  'set null': 'n',
  'set default': 'd',
} as const;

function foreignKeyRow(
  table: TableDescriptor,
  key: ForeignKeyDescriptor,
  referenced: ReferencedKey,
): SystemRow {
  const numbers = columnNumbers(table);
  return {
    oid: must(key.oid),
    conname: key.name,
    contype: 'f',
    connoinherit: true,
    conindid: referenced.indexOid ?? 0,
    confrelid: key.referencedTableId,
    confupdtype: ACTIONS[key.onUpdate],
    confdeltype: ACTIONS[key.onDelete],
    ...timingRow(key.timing),
    confmatchtype: key.match === 'full' ? 'f' : 's',
    convalidated: key.isNotValidated !== true,
    conkey: key.columnIds.map((id) => must(numbers.get(id))),
    conenforced: !key.isNotEnforced,
    conperiod: key.hasPeriod,
    confkey: referenced.numbers,
    confdelsetcols: key.setColumnIds?.map((id) => must(numbers.get(id))),
  };
}
