/** The registry of all kinds of catalog objects. A missing kind or operation does not compile. */
import type { IntrospectedKinds } from '../pg-catalog/introspection.ts';
import { NO_INTROSPECTION } from '../pg-catalog/introspection.ts';
import { COLLATION_INTROSPECTION } from './collation/introspection.ts';
import { COLLATION_KIND } from './collation/kind.ts';
import { EVENT_TRIGGER_INTROSPECTION } from './event-trigger/introspection.ts';
import { EVENT_TRIGGER_KIND } from './event-trigger/kind.ts';
import { EXTENSION_INTROSPECTION } from './extension/introspection.ts';
import { EXTENSION_KIND, EXTENSION_MEMBER_KIND } from './extension/kind.ts';
import { POLICY_INTROSPECTION } from './policy/introspection.ts';
import { POLICY_KIND } from './policy/kind.ts';
import { ROLE_INTROSPECTION } from './role/introspection.ts';
import { ROLE_KIND } from './role/kind.ts';
import { ROUTINE_INTROSPECTION } from './routine/introspection.ts';
import { ROUTINE_KIND } from './routine/kind.ts';
import { SCHEMA_INTROSPECTION } from './schema/introspection.ts';
import { SCHEMA_KIND } from './schema/kind.ts';
import { SEQUENCE_INTROSPECTION } from './sequence/introspection.ts';
import { SEQUENCE_KIND } from './sequence/kind.ts';
import { STATISTICS_INTROSPECTION } from './statistics/introspection.ts';
import { STATISTICS_KIND } from './statistics/kind.ts';
import { SUBSCRIPTION_INTROSPECTION } from './subscription/introspection.ts';
import { SUBSCRIPTION_KIND } from './subscription/kind.ts';
import { COLUMN_KIND, DEFAULT_KIND } from './table/columns/kind.ts';
import { CONSTRAINT_KIND } from './table/constraints/kind.ts';
import { INDEX_KIND } from './table/indexes/kind.ts';
import {
  COLUMN_INTROSPECTION,
  CONSTRAINT_INTROSPECTION,
  DEFAULT_INTROSPECTION,
  INDEX_INTROSPECTION,
  TABLE_INTROSPECTION,
} from './table/introspection.ts';
import { TABLE_KIND } from './table/kind.ts';
import {
  CONFIGURATION_INTROSPECTION,
  DICTIONARY_INTROSPECTION,
} from './text-search/introspection.ts';
import { CONFIGURATION_KIND, DICTIONARY_KIND } from './text-search/kind.ts';
import { TRIGGER_INTROSPECTION } from './trigger/introspection.ts';
import { TRIGGER_KIND } from './trigger/kind.ts';
import { TYPE_INTROSPECTION } from './type/introspection.ts';
import { ARRAY_TYPE_KIND, ROW_TYPE_KIND, TYPE_KIND } from './type/kind.ts';
import { RULE_INTROSPECTION } from './view/introspection.ts';
import { RULE_KIND, VIEW_KIND } from './view/kind.ts';
import {
  PUBLICATION_INTROSPECTION,
  PUBLISHED_SCHEMA_INTROSPECTION,
  PUBLISHED_TABLE_INTROSPECTION,
} from './publication/introspection.ts';
import {
  PUBLICATION_KIND,
  PUBLISHED_SCHEMA_KIND,
  PUBLISHED_TABLE_KIND,
} from './publication/kind.ts';

export const KINDS: IntrospectedKinds = {
  table: { ...TABLE_KIND, introspection: TABLE_INTROSPECTION },
  column: { ...COLUMN_KIND, introspection: COLUMN_INTROSPECTION },
  default: { ...DEFAULT_KIND, introspection: DEFAULT_INTROSPECTION },
  constraint: { ...CONSTRAINT_KIND, introspection: CONSTRAINT_INTROSPECTION },
  index: { ...INDEX_KIND, introspection: INDEX_INTROSPECTION },
  trigger: { ...TRIGGER_KIND, introspection: TRIGGER_INTROSPECTION },
  'event trigger': { ...EVENT_TRIGGER_KIND, introspection: EVENT_TRIGGER_INTROSPECTION },
  policy: { ...POLICY_KIND, introspection: POLICY_INTROSPECTION },
  statistics: { ...STATISTICS_KIND, introspection: STATISTICS_INTROSPECTION },
  view: { ...VIEW_KIND, introspection: NO_INTROSPECTION },
  rule: { ...RULE_KIND, introspection: RULE_INTROSPECTION },
  sequence: { ...SEQUENCE_KIND, introspection: SEQUENCE_INTROSPECTION },
  type: { ...TYPE_KIND, introspection: TYPE_INTROSPECTION },
  'row type': { ...ROW_TYPE_KIND, introspection: NO_INTROSPECTION },
  'array type': { ...ARRAY_TYPE_KIND, introspection: NO_INTROSPECTION },
  routine: { ...ROUTINE_KIND, introspection: ROUTINE_INTROSPECTION },
  collation: { ...COLLATION_KIND, introspection: COLLATION_INTROSPECTION },
  'text search configuration': {
    ...CONFIGURATION_KIND,
    introspection: CONFIGURATION_INTROSPECTION,
  },
  'text search dictionary': { ...DICTIONARY_KIND, introspection: DICTIONARY_INTROSPECTION },
  publication: { ...PUBLICATION_KIND, introspection: PUBLICATION_INTROSPECTION },
  'published table': { ...PUBLISHED_TABLE_KIND, introspection: PUBLISHED_TABLE_INTROSPECTION },
  'published schema': { ...PUBLISHED_SCHEMA_KIND, introspection: PUBLISHED_SCHEMA_INTROSPECTION },
  schema: { ...SCHEMA_KIND, introspection: SCHEMA_INTROSPECTION },
  extension: { ...EXTENSION_KIND, introspection: EXTENSION_INTROSPECTION },
  'extension member': { ...EXTENSION_MEMBER_KIND, introspection: NO_INTROSPECTION },
  role: { ...ROLE_KIND, introspection: ROLE_INTROSPECTION },
  subscription: { ...SUBSCRIPTION_KIND, introspection: SUBSCRIPTION_INTROSPECTION },
};
