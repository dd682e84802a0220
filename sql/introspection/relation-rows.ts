/**
 * Builds the system catalog rows for relations: tables, views and sequences, with their columns, indexes, constraints
 * and dependencies.
 */
import { must } from '../../src/base/assert.ts';
import { asRelation, columnsByName, ownedSequenceIds } from '../catalog/descriptors.ts';
import type {
  CheckDescriptor,
  ColumnDescriptor,
  ConstraintTiming,
  ForeignKeyDescriptor,
  IndexDescriptor,
  SequenceDescriptor,
  TableDescriptor,
  ViewDescriptor,
  ViewUse,
} from '../catalog/descriptors.ts';
import { listArray } from '../types/arrays/array.ts';
import { encodeArray } from '../types/arrays/array-text.ts';
import type { SqlType } from '../types/sql-type.ts';
import { TYPES_OF_EXTENSIONS, enumOidOf } from '../types/enumeration.ts';
import { BOOL, INT8, arrayOidOf, typeOid } from '../types/sql-type.ts';
import { collationIdsOf, needsColumn } from '../catalog/index-parts.ts';
import type { Acl } from '../catalog/roles/acl.ts';
import { conditionsIn } from '../catalog/row-security.ts';
import { INITIAL_ROLES } from '../catalog/roles/roles-descriptor.ts';
import { CLASS, classOf } from '../catalog/system/oids.ts';
import { aclTexts, ownedColumns } from '../catalog/system/owned-columns.ts';
import { policiesOf } from './policy-rows.ts';
import { columnsOfSql, deparseDefault } from './deparse-expressions.ts';
import { allColumnsOf, columnNumbers, indexesOf, isPrimary } from './table-parts.ts';
import type { ReferencedKey } from './referenced-keys.ts';
import type { RelationFacts } from './relation-facts.ts';
import type { Relation, SchemaSnapshot } from './schema-snapshot.ts';
import { withIndexes } from './schema-snapshot.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import { isSystemRelation, isSystemView } from '../catalog/system/system-table.ts';
import { collationOf, typeLayout } from '../catalog/system/type-facts.ts';
import { METHOD_OIDS } from '../catalog/operator-classes.ts';
import { classOidOf } from './operator-class-rows.ts';
import { definitionOf, materializedOf, persistenceOf } from '../catalog/table-kinds.ts';
import { FIRST_OBJECT_ID } from '../catalog/catalog-keys.ts';
import { rowTypeOf } from '../catalog/row-types.ts';
import { namedPart } from '../types/user-types.ts';
import { isExclusion } from '../catalog/exclusion.ts';
import { isPartition } from '../catalog/inheritance-tree.ts';
import {
  inheritanceColumns,
  inheritedCheck,
  inheritedColumn,
  inheritedKey,
} from './inheritance-rows.ts';
import { quoteIdentifier, quoteLiteral } from '../parser/print/print.ts';
import { isSignature } from '../catalog/called-routines.ts';
import { typesOfIndex, typesOfPartitionKey } from '../catalog/embedded-types.ts';
import { viewNodeTree } from './view-node-tree.ts';
import { keyName } from '../catalog/namespaces.ts';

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
        reltuples: relation.statistics?.rows ?? -1,
        reloptions:
          relation.parameters && Object.entries(relation.parameters).map((each) => each.join('=')),
        relnatts: columnNumbers(relation).size,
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
      return { relkind: 'S', relpages: 1, reltuples: 1, relnatts: 3, relreplident: 'n' };
  }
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
  return withIndexes(relation).flatMap((each) => columnsOf(each, others, roles));
}

function columnsOf(
  relation: Relation,
  others: RelationFacts['others'],
  roles = INITIAL_ROLES,
): readonly SystemRow[] {
  const aclOf = ({ acl }: { readonly acl?: Acl | undefined }): SystemRow =>
    acl === undefined ? {} : { attacl: aclTexts(roles, acl) };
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
          ...attribute(relation.id, { name: column.name, type: column.type, number: i + 1 }),
          attnotnull: column.isNotNull,
          atthasdef: hasDefault(column),
          attidentity: identityOf(column),
          attgenerated: column.generatedSql === undefined ? '' : 's',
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
      indisunique: index.isUnique || (index.timing !== undefined && !isExclusion(index)),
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

export function* constraintRows(facts: RelationFacts): Iterable<SystemRow> {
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
  ];
  for (const row of all) {
    yield {
      connamespace: namespace,
      conrelid: table.id,
      convalidated: true,
      conislocal: true,
      confupdtype: ' ',
      confdeltype: ' ',
      confmatchtype: ' ',
      ...row,
    };
  }
}

function checkRow(table: TableDescriptor, check: CheckDescriptor): SystemRow {
  const numbers = columnNumbers(table);
  const named = columnsOfSql(check.sql);
  const used = table.columns.filter((column) => named.has(column.name) && !column.isHidden);
  return {
    oid: must(check.oid),
    conname: check.name,
    contype: 'c',
    convalidated: check.isNotValidated !== true,
    conkey: used.map((column) => must(numbers.get(column.id))),
    conbin: check.sql,
  };
}

function keyRow(table: TableDescriptor, index: IndexDescriptor): SystemRow {
  const numbers = columnNumbers(table);
  return {
    oid: must(index.constraintOid),
    conname: index.name,
    contype: isPrimary(table, index) ? 'p' : isExclusion(index) ? 'x' : 'u',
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
    confkey: referenced.numbers,
    confdelsetcols: key.setColumnIds?.map((id) => must(numbers.get(id))),
  };
}

// -- sequences and dependencies -------------------------------------------------------------------------------------

export function* sequenceRows({ relation: sequence }: RelationFacts): Iterable<SystemRow> {
  if (sequence.kind !== 'sequence') return;
  yield {
    seqrelid: sequence.id,
    seqtypid: sequence.type.oid,
    seqstart: sequence.start,
    seqincrement: sequence.increment,
    seqmax: sequence.max,
    seqmin: sequence.min,
    seqcache: sequence.cache,
    seqcycle: sequence.cycles,
  };
}

/**
 * Yields a view's `pg_rewrite` row. PostgreSQL represents a view as a `_RETURN` rule that substitutes the view's query.
 */
export function* ruleRows({ relation, others }: RelationFacts): Iterable<SystemRow> {
  const view = definitionOf(relation);
  if (view?.ruleOid === undefined) return;
  yield {
    oid: view.ruleOid,
    rulename: '_RETURN',
    ev_class: view.id,
    ev_type: '1',
    ev_enabled: 'O',
    is_instead: true,
    ev_qual: '<>',
    ev_action: viewNodeTree(view, others),
  };
}

/**
 * Yields the `pg_depend` rows of a relation and its parts. For example, an index depends on its constraint or columns,
 * and an owned sequence depends on its column.
 */
export function* dependencyRows(facts: RelationFacts): Iterable<SystemRow> {
  const { relation, namespace } = facts;
  if (isSystemRelation(relation)) return;
  yield depends([CLASS.relation, relation.id], [CLASS.schema, namespace], 'n');
  if (relation.kind === 'table') {
    yield* dependenciesOf(relation, facts);
    yield* dependenciesOfPolicies(relation, facts);
  }
  const view = definitionOf(relation);
  if (view !== undefined) yield* dependenciesOfView(view, facts);
  if (relation.kind === 'sequence') yield* dependenciesOnSequence(relation, facts);
  else yield* dependenciesOfRowType(relation);
}

/**
 * Yields the dependencies of column defaults on a sequence that they use, so that a dump creates the sequence first.
 * The column that owns the sequence is skipped.
 */
function* dependenciesOnSequence(
  sequence: SequenceDescriptor,
  { others }: RelationFacts,
): Iterable<SystemRow> {
  const literal = quoteLiteral(
    `${quoteIdentifier(sequence.schema)}.${quoteIdentifier(sequence.name)}`,
  );
  for (const table of others.values()) {
    for (const column of table.kind === 'table' ? table.columns : []) {
      const isOwn = ownedSequenceIds(column).includes(sequence.id);
      if (isOwn || column.defaultSql?.includes(literal) !== true) continue;
      yield depends([CLASS.default, must(column.defaultOid)], [CLASS.relation, sequence.id], 'n');
    }
  }
}

export function* extensionDependencyRows({ extensions }: SchemaSnapshot): Iterable<SystemRow> {
  for (const { name, oid } of extensions) {
    const type = TYPES_OF_EXTENSIONS.get(name);
    if (type !== undefined) yield depends([CLASS.type, type], [CLASS.extension, oid], 'e');
  }
}

export type DependencyAddress = readonly [classId: number, oid: number, column?: number];

export function depends(
  object: DependencyAddress,
  on: DependencyAddress,
  kind: 'n' | 'a' | 'i' | 'e' | 'P' | 'S',
): SystemRow {
  const [classid, objid, objsubid = 0] = object;
  const [refclassid, refobjid, refobjsubid = 0] = on;
  return { classid, objid, objsubid, refclassid, refobjid, refobjsubid, deptype: kind };
}

/**
 * Yields an object's dependencies on the user-defined types in `types`, and on the functions whose signatures are
 * stored in that list. With `isCollated`, also yields the dependency on the first type's collation if it is
 * user-defined.
 */
export function* dependsOnTypes(
  object: DependencyAddress,
  types: readonly SqlType[],
  isCollated = false,
): Iterable<SystemRow> {
  for (const oid of new Set(types.map(typeOid))) {
    if (enumOidOf(oid) >= FIRST_OBJECT_ID) yield depends(object, [CLASS.type, oid], 'n');
  }
  for (const id of new Set(types.filter(isSignature).map(({ routine }) => routine.id)))
    yield depends(object, [CLASS.function, id], 'n');
  const { oid = 0, schema = 'pg_catalog' } = types[0]?.collation ?? {};
  if (isCollated && schema !== 'pg_catalog') yield depends(object, [CLASS.collation, oid], 'n');
}

function* dependenciesOfRowType(relation: TableDescriptor | ViewDescriptor): Iterable<SystemRow> {
  const { id } = relation;
  yield depends([CLASS.type, id], [CLASS.relation, id], 'i');
  yield depends([CLASS.type, arrayOidOf(rowTypeOf(relation))], [CLASS.type, id], 'i');
  if (relation.kind === 'view') return;
  const { traits: { ofTypeId } = {}, checks } = relation;
  if (ofTypeId !== undefined) yield depends([CLASS.relation, id], [CLASS.type, ofTypeId], 'n');
  yield* dependsOnTypes([CLASS.relation, id], typesOfPartitionKey(relation));
  for (const { oid = 0, types = [] } of checks)
    yield* dependsOnTypes([CLASS.constraint, oid], types);
}

function* dependenciesOf(
  table: TableDescriptor,
  { others, referencedKeys }: RelationFacts,
): Iterable<SystemRow> {
  const numbers = columnNumbers(table);
  const place = (columnId: number): DependencyAddress => [
    CLASS.relation,
    table.id,
    numbers.get(columnId) ?? 0,
  ];
  for (const id of table.family?.parentIds ?? []) {
    yield depends([CLASS.relation, table.id], [CLASS.relation, id], isPartition(table) ? 'a' : 'n');
  }
  for (const index of indexesOf(table)) {
    const own: DependencyAddress = [CLASS.relation, must(index.oid)];
    if (index.parentOid !== undefined) yield depends(own, [CLASS.relation, index.parentOid], 'P');
    const used = table.columns.filter((column) => needsColumn(index, column));
    const columns = used.map(({ id }) => place(id));
    if (index.isConstraint) {
      const constraint: DependencyAddress = [CLASS.constraint, must(index.constraintOid)];
      yield depends(own, constraint, 'i');
      for (const column of columns) yield depends(constraint, column, 'a');
    } else {
      for (const column of columns) yield depends(own, column, 'a');
    }
    yield* dependsOnTypes(own, typesOfIndex(index));
    for (const id of collationIdsOf(index)) {
      if (others.has(id)) yield depends(own, [CLASS.collation, id], 'n');
    }
  }
  for (const column of table.columns) {
    const kind = column.identity === undefined ? 'a' : 'i';
    for (const id of ownedSequenceIds(column)) {
      yield depends([CLASS.relation, id], place(column.id), kind);
    }
    yield* dependsOnTypes(place(column.id), [column.type], true);
    if (!hasDefault(column)) continue;
    const own: DependencyAddress = [CLASS.default, must(column.defaultOid)];
    yield depends(own, place(column.id), column.generatedSql === undefined ? 'a' : 'i');
    const named = columnsOfSql(column.generatedSql ?? 'NULL');
    for (const { id, name, isHidden } of table.columns) {
      if (named.has(name) && !isHidden) yield depends(own, place(id), 'n');
    }
    yield* dependsOnTypes(own, [column.type, ...(column.defaultTypes ?? [])]);
    for (const id of ownedSequenceIds(column)) {
      if (others.has(id)) yield depends(own, [CLASS.relation, id], 'n');
    }
  }
  for (const [i, key] of table.foreignKeys.entries()) {
    const own: DependencyAddress = [CLASS.constraint, must(key.oid)];
    for (const id of key.columnIds) yield depends(own, place(id), 'a');
    const { tableId, indexOid, numbers: referenced } = must(referencedKeys[i]);
    for (const number of referenced) yield depends(own, [CLASS.relation, tableId, number], 'n');
    if (indexOid !== undefined) yield depends(own, [CLASS.relation, indexOid], 'n');
  }
}

function* dependenciesOfPolicies(
  table: TableDescriptor,
  { others }: RelationFacts,
): Iterable<SystemRow> {
  const all = new Map([...others, [table.id, table]]);
  for (const policy of policiesOf(table)) {
    const own: DependencyAddress = [CLASS.policy, must(policy.oid)];
    yield depends(own, [CLASS.relation, table.id], 'a');
    const uses = conditionsIn(policy).flatMap((condition) => condition.uses);
    const named = uses.filter(({ relationId, columns }) => {
      return relationId !== table.id || columns.some((column) => column.isNeeded);
    });
    yield* dependenciesByUses(own, named, all);
  }
}

function* dependenciesOfView(view: ViewDescriptor, { others }: RelationFacts): Iterable<SystemRow> {
  const rule: DependencyAddress = [CLASS.rule, must(view.ruleOid)];
  yield depends(rule, [CLASS.relation, view.id], 'i');
  yield depends(rule, [CLASS.relation, view.id], 'n');
  yield* dependenciesByUses(rule, view.uses, others);
  if (view.extensionOid === undefined) return;
  yield depends([CLASS.relation, view.id], [CLASS.extension, view.extensionOid], 'e');
}

export function* dependenciesByUses(
  object: DependencyAddress,
  uses: readonly ViewUse[] = [],
  others: Pick<RelationFacts['others'], 'get'>,
): Iterable<SystemRow> {
  for (const { relationId, name, columns } of uses) {
    const other = others.get(relationId);
    const relation = asRelation(other);
    const had = relation === undefined ? [] : columnsByName(relation);
    const needed = columns.filter((column) => column.isNeeded);
    const isRowType = relation !== undefined && name === keyName('type', name.slice(1));
    const kind = isRowType ? CLASS.type : classOf(other ?? { kind: 'table' });
    if (needed.length === 0) yield depends(object, [kind, relationId], 'n');
    for (const { id } of needed) {
      const number = had.findIndex((column) => column.id === id) + 1;
      yield depends(object, [CLASS.relation, relationId, number], 'n');
    }
  }
}
