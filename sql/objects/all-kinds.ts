/** The registry of all kinds of catalog objects. A missing kind or operation does not compile. */
import type { ObjectKinds } from '../ddl/object-kind.ts';
import { COLLATION_KIND } from './collation/kind.ts';
import { EXTENSION_KIND, EXTENSION_MEMBER_KIND } from './extension/kind.ts';
import { POLICY_KIND } from './policy/kind.ts';
import { ROLE_KIND } from './role/kind.ts';
import { ROUTINE_KIND } from './routine/kind.ts';
import { SCHEMA_KIND } from './schema/kind.ts';
import { SEQUENCE_KIND } from './sequence/kind.ts';
import { STATISTICS_KIND } from './statistics/kind.ts';
import { COLUMN_KIND, DEFAULT_KIND } from './table/columns/kind.ts';
import { CONSTRAINT_KIND } from './table/constraints/kind.ts';
import { INDEX_KIND } from './table/indexes/kind.ts';
import { TABLE_KIND } from './table/kind.ts';
import { CONFIGURATION_KIND, DICTIONARY_KIND } from './text-search/kind.ts';
import { TRIGGER_KIND } from './trigger/kind.ts';
import { ARRAY_TYPE_KIND, ROW_TYPE_KIND, TYPE_KIND } from './type/kind.ts';
import { RULE_KIND, VIEW_KIND } from './view/kind.ts';

export const KINDS: ObjectKinds = {
  table: TABLE_KIND,
  column: COLUMN_KIND,
  default: DEFAULT_KIND,
  constraint: CONSTRAINT_KIND,
  index: INDEX_KIND,
  trigger: TRIGGER_KIND,
  policy: POLICY_KIND,
  statistics: STATISTICS_KIND,
  view: VIEW_KIND,
  rule: RULE_KIND,
  sequence: SEQUENCE_KIND,
  type: TYPE_KIND,
  'row type': ROW_TYPE_KIND,
  'array type': ARRAY_TYPE_KIND,
  routine: ROUTINE_KIND,
  collation: COLLATION_KIND,
  'text search configuration': CONFIGURATION_KIND,
  'text search dictionary': DICTIONARY_KIND,
  schema: SCHEMA_KIND,
  extension: EXTENSION_KIND,
  'extension member': EXTENSION_MEMBER_KIND,
  role: ROLE_KIND,
};
