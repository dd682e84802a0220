/**
 * Maps each `pg_catalog` table to the functions that build its rows. The rows are grouped into parts. Most parts
 * describe one object, such as a relation or a type. A part's rows can be cached for as long as its origin and its
 * inputs are the same objects.
 */
import type { Descriptor, TypeDescriptor } from '../catalog/descriptors.ts';
import { asRelation } from '../catalog/descriptors.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import { builtInRangeRows, userRangeRows } from '../catalog/system/range-rows.ts';
import { accessMethodRows, languageRows, tablespaceRows } from '../catalog/system/built-in-rows.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import {
  builtInTypeRows,
  castRows,
  collationRows,
  userCollationRows,
  enumRows,
  operatorClassRows,
  operatorFamilyRows,
} from '../catalog/system/type-rows.ts';
import { commentsIn, descriptionRows, sharedDescriptionRows } from './comments.ts';
import { functionRows } from './deparse/function-texts.ts';
import { ANY_OBJECT, mentionedIds } from './mentioned-objects.ts';
import type { RelationFacts } from './relation-facts.ts';
import { relationFacts } from './relation-facts.ts';
import {
  extensionMemberRows,
  otherDependencyRows,
  relationDependencyRows,
  routineDependencyRows,
  typeDependencyRows,
} from './rows/dependency-rows.ts';
import { aggregateRows, userCastRows, userOperatorRows } from '../objects/routine/derived-rows.ts';
import {
  inheritanceRows,
  partitionedTableRows,
} from '../objects/table/partitions/inheritance-rows.ts';
import { otherClassRows, otherFamilyRows } from './rows/operator-class-rows.ts';
import { policyRows } from '../objects/policy/introspection.ts';
import {
  classRows,
  columnRows,
  constraintRows,
  defaultRows,
  indexRows,
  ruleRows,
  sequenceRows,
  statisticRows,
} from '../objects/table/relation-rows.ts';
import {
  defaultPrivilegeRows,
  initialPrivilegeRows,
  memberRows,
  roleDependencyRows,
  roleRows,
  roleSettingRows,
} from '../objects/role/introspection.ts';
import { routineRows } from '../objects/routine/introspection.ts';
import {
  configurationRows,
  dictionaryRows,
  mappingRows,
  parserRows,
  templateRows,
} from '../objects/text-search/introspection.ts';
import { databaseRows, extensionRows, schemaRows } from './rows/server-rows.ts';
import { columnGroupRows } from './deparse/statistics-texts.ts';
import { triggerConstraintRows, triggerRows } from '../objects/trigger/introspection.ts';
import {
  attributeRows,
  compositeClassRows,
  domainConstraintRows,
  typePart,
} from '../objects/type/introspection.ts';
import type { SchemaSnapshot } from './schema-snapshot.ts';

export interface TablePart {
  /** The object that the rows are built from. Its identity is the cache key, and is unique within a table. */
  readonly origin: object;
  /** The other values that the rows depend on. They are compared by identity. */
  readonly inputs: readonly unknown[];
  readonly rows: () => Iterable<SystemRow>;
}

type Rows<T> = (from: T) => Iterable<SystemRow>;
type ObjectPart = (schema: SchemaSnapshot, of: Descriptor) => TablePart | undefined;
type SharedPart = (schema: SchemaSnapshot) => TablePart;

function allOf<T>(all: readonly Rows<T>[], from: T): SystemRow[] {
  return all.flatMap((rows) => [...rows(from)]);
}

function ofRelations(
  ...all: readonly ((facts: RelationFacts, schema: SchemaSnapshot) => Iterable<SystemRow>)[]
): ObjectPart {
  return (schema, of) => {
    const relation = asRelation(of);
    if (relation === undefined) return undefined;
    const facts = relationFacts(schema, relation);
    return {
      origin: facts,
      inputs: [],
      rows: () => all.flatMap((rows) => [...rows(facts, schema)]),
    };
  };
}

function ofTypes(
  rows: (type: TypeDescriptor, namespace: number, schema: SchemaSnapshot) => Iterable<SystemRow>,
): ObjectPart {
  return (schema, of) => {
    if (of.kind !== 'type') return undefined;
    const namespace = schema.schemaOid(of.schema);
    return { origin: of, inputs: [namespace], rows: () => rows(of, namespace, schema) };
  };
}

function ofRoutines(
  rows: (routine: RoutineDescriptor, schema: SchemaSnapshot) => Iterable<SystemRow>,
): ObjectPart {
  return (schema, of) => {
    if (of.kind !== 'routine') return undefined;
    const mentioned = mentionedIds(of).map((id) =>
      id === ANY_OBJECT ? schema.identity : schema.descriptor(id),
    );
    const inputs = [schema.schemaOid(of.schema), schema.roles, ...mentioned];
    return { origin: of, inputs, rows: () => rows(of, schema) };
  };
}

const commentPart: ObjectPart = (_, of) => {
  return { origin: of, inputs: [], rows: () => descriptionRows(commentsIn(of)) };
};

function ofRoles(rows: Rows<RolesDescriptor>): SharedPart {
  return ({ roles }) => ({ origin: roles, inputs: [], rows: () => rows(roles) });
}

/** Builds a part from anything in the snapshot except its relations. */
function ofNonRelations(...all: readonly Rows<SchemaSnapshot>[]): SharedPart {
  return (schema) => ({ origin: schema.nonRelations, inputs: [], rows: () => allOf(all, schema) });
}

/** Builds a part from the whole snapshot, so every schema change rebuilds it. */
function ofSchema(rows: Rows<SchemaSnapshot>): SharedPart {
  return (schema) => ({ origin: schema.identity, inputs: [], rows: () => rows(schema) });
}

/** Builds a part whose rows never change. */
function ofServer(rows: () => Iterable<SystemRow>): SharedPart {
  return () => ({ origin: rows, inputs: [], rows });
}

/** The rows that describe single objects. At most one of a table's functions returns a part for a descriptor. */
const OBJECT_PARTS: Readonly<Record<string, readonly ObjectPart[]>> = {
  pg_attrdef: [ofRelations(defaultRows)],
  pg_attribute: [ofRelations(columnRows), ofTypes(attributeRows)],
  pg_class: [ofRelations(classRows), ofTypes(compositeClassRows)],
  pg_constraint: [
    ofRelations(constraintRows, triggerConstraintRows),
    ofTypes(domainConstraintRows),
  ],
  pg_depend: [
    ofRelations(relationDependencyRows),
    ofTypes(typeDependencyRows),
    ofRoutines(routineDependencyRows),
  ],
  pg_description: [commentPart],
  pg_enum: [ofTypes(enumRows)],
  pg_index: [ofRelations(indexRows)],
  pg_inherits: [ofRelations(inheritanceRows)],
  pg_partitioned_table: [ofRelations(partitionedTableRows)],
  pg_policy: [ofRelations(policyRows)],
  pg_proc: [ofRoutines(routineRows)],
  pg_rewrite: [ofRelations(ruleRows)],
  pg_sequence: [ofRelations(sequenceRows)],
  pg_statistic: [ofRelations(statisticRows)],
  pg_statistic_ext: [ofRelations(columnGroupRows)],
  pg_trigger: [ofRelations(triggerRows)],
  pg_type: [typePart],
};

/** The other rows. A table that is in neither list is empty. */
const SHARED_PARTS: Readonly<Record<string, readonly SharedPart[]>> = {
  pg_aggregate: [ofNonRelations(aggregateRows)],
  pg_am: [ofServer(accessMethodRows)],
  pg_auth_members: [ofRoles(memberRows)],
  pg_authid: [ofRoles(roleRows)],
  pg_cast: [ofServer(castRows), ofNonRelations(userCastRows)],
  pg_collation: [ofServer(collationRows), ofNonRelations(userCollationRows)],
  pg_database: [ofRoles(databaseRows)],
  pg_db_role_setting: [ofRoles(roleSettingRows)],
  pg_default_acl: [ofNonRelations(defaultPrivilegeRows)],
  pg_depend: [ofNonRelations(extensionMemberRows, otherDependencyRows)],
  pg_description: [ofNonRelations(({ nonRelations }) => descriptionRows(nonRelations.comments))],
  pg_extension: [ofNonRelations(extensionRows)],
  pg_init_privs: [ofNonRelations(initialPrivilegeRows)],
  pg_language: [ofServer(languageRows)],
  pg_namespace: [ofNonRelations(schemaRows)],
  pg_opclass: [ofServer(operatorClassRows), ofNonRelations(otherClassRows)],
  pg_operator: [ofNonRelations(userOperatorRows)],
  pg_opfamily: [ofServer(operatorFamilyRows), ofNonRelations(otherFamilyRows)],
  pg_proc: [ofRoles(functionRows)],
  pg_range: [ofServer(builtInRangeRows), ofNonRelations(userRangeRows)],
  pg_shdepend: [ofSchema(roleDependencyRows)],
  pg_shdescription: [ofNonRelations(sharedDescriptionRows)],
  pg_tablespace: [ofServer(tablespaceRows)],
  pg_ts_config: [ofNonRelations(configurationRows)],
  pg_ts_config_map: [ofNonRelations(mappingRows)],
  pg_ts_dict: [ofNonRelations(dictionaryRows)],
  pg_ts_parser: [ofNonRelations(parserRows)],
  pg_ts_template: [ofNonRelations(templateRows)],
  pg_type: [ofRoles(builtInTypeRows)],
};

/**
 * Yields the parts of a system table that may differ from those in the snapshot `since`, or all parts if that is
 * undefined. Each comes with its id, which is the object's id, or a negative number for a shared part. The part of a
 * dropped object is undefined.
 */
export function* changedParts(
  table: string,
  schema: SchemaSnapshot,
  since: SchemaSnapshot | undefined,
): Iterable<readonly [number, TablePart | undefined]> {
  for (const [i, part] of (SHARED_PARTS[table] ?? []).entries()) yield [-1 - i, part(schema)];
  const all = OBJECT_PARTS[table];
  if (all === undefined) return;
  for (const id of schema.idsAffectedSince(since)) {
    const of = schema.descriptor(id);
    yield [id, of && all.map((part) => part(schema, of)).find((part) => part !== undefined)];
  }
}
