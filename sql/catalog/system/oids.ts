/** PostgreSQL's fixed OIDs that rows of pg_catalog refer to. */
import type { Descriptor } from '../descriptors.ts';
import type { RoutineDescriptor } from '../routines/routines.ts';

/** The OIDs of the catalog tables, by which pg_depend and pg_description identify an object's class. */
export const CLASS = {
  type: 1247,
  function: 1255,
  operator: 2617,
  cast: 2605,
  trigger: 2620,
  eventTrigger: 3466,
  relation: 1259,
  default: 2604,
  rule: 2618,
  constraint: 2606,
  schema: 2615,
  database: 1262,
  tablespace: 1213,
  accessMethod: 2601,
  language: 2612,
  extension: 3079,
  collation: 3456,
  operatorClass: 2616,
  operatorFamily: 2753,
  configuration: 3602,
  dictionary: 3600,
  template: 3764,
  policy: 3256,
  statistics: 3381,
  publication: 6104,
  publishedTable: 6106,
  publishedSchema: 6237,
  defaultAcl: 826,
  role: 1260,
  subscription: 6100,
} as const;

type ClassWord = Descriptor['kind'] | RoutineDescriptor['word'];

const CLASSES: Readonly<Record<ClassWord, number>> = {
  table: CLASS.relation,
  view: CLASS.relation,
  sequence: CLASS.relation,
  overloads: CLASS.function,
  roles: CLASS.role,
  type: CLASS.type,
  collation: CLASS.collation,
  publication: CLASS.publication,
  'event trigger': CLASS.eventTrigger,
  'text search configuration': CLASS.configuration,
  'text search dictionary': CLASS.dictionary,
  routine: CLASS.function,
  function: CLASS.function,
  procedure: CLASS.function,
  aggregate: CLASS.function,
  operator: CLASS.operator,
  cast: CLASS.cast,
};

/** Returns the OID of the catalog table that lists an object with a descriptor. */
export function classOf(object: { readonly kind: ClassWord; readonly word?: ClassWord }): number {
  return CLASSES[object.word ?? object.kind];
}

/** The catalog tables of objects that all databases share. */
export const SHARED_CLASSES: ReadonlySet<number> = new Set([
  CLASS.database,
  CLASS.tablespace,
  CLASS.role,
]);

/** OID of the bootstrap superuser, which owns all built-in objects except the schema `public`. */
export const OWNER = 10;
