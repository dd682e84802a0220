/**
 * What each release has added to the registries and to the stored types, since `OLDEST_PEER_VERSION`. A definition that
 * uses an entry cannot be stored below that cluster version (sql/ddl/upgrade). test/unit/sql/additions.test.ts fails
 * for anything that an earlier release lacks and that is missing here.
 */
import { lazy } from '../../../base/lazy.ts';
import type { Addition } from '../../errors/upgraded.ts';

/** The entries of a registry, separated by white space. */
type Names = string;

/**
 * Fields with their descriptions. A field is named `owner.field`. The owner is the `kind` of the object or, if it has
 * none, the field that holds the object. `owner.field=value` is one value of a field, and `owner.kind` is a whole kind.
 */
type Fields = Readonly<Record<string, string>>;

interface Release {
  /** Functions, aggregates and window functions. A name without parameter types stands for all its overloads. */
  readonly function?: Names;
  readonly operator?: Names;
  readonly cast?: Names;
  readonly type?: Names;
  /** System relations as `schema.name`, and their columns as `name.column`. */
  readonly relation?: Names;
  readonly column?: Names;
  readonly setting?: Names;
  readonly extension?: Names;
  /** The fields of descriptors. */
  readonly field?: Fields;
  /** The fields of the syntax trees of stored SQL. */
  readonly syntax?: Fields;
}

export type Registry = keyof Release;

const RELEASE_5: Release = {
  function: `age(xid) any_value array_reverse array_sample array_shuffle array_sort casefold crc32 crc32c date_add
    date_subtract erf erfc gamma generate_series(timestamptz,timestamptz,interval,text) has_largeobject_privilege
    icu_unicode_version json_agg_strict json_object_agg_strict json_object_agg_unique json_object_agg_unique_strict
    json_strip_nulls(json,bool) jsonb_agg_strict jsonb_object_agg_strict jsonb_object_agg_unique
    jsonb_object_agg_unique_strict jsonb_populate_record_valid jsonb_strip_nulls(jsonb,bool) lgamma lo_close lo_creat
    lo_create lo_export lo_from_bytea lo_get lo_import lo_lseek lo_lseek64 lo_open lo_put lo_tell lo_tell64 lo_truncate
    lo_truncate64 lo_unlink loread lowrite max(bytea) max(record) min(bytea) min(record) pg_backup_start(text,bool)
    pg_basetype pg_control_checkpoint pg_control_system pg_current_snapshot pg_event_trigger_ddl_commands
    pg_event_trigger_dropped_objects pg_event_trigger_table_rewrite_oid pg_event_trigger_table_rewrite_reason pg_get_acl
    pg_get_sequence_data pg_input_error_info pg_input_is_valid
    pg_logical_emit_message(bool,text,bytea,bool) pg_logical_emit_message(bool,text,text,bool) pg_snapshot_xip pg_snapshot_xmax
    pg_snapshot_xmin pg_visible_in_snapshot pg_xact_status quorate_timestamp random(int4,int4) random(int8,int8)
    random(numeric,numeric) random_normal reverse(bytea) system_user timezone(timestamp) timezone(timestamptz)
    timezone(timetz) to_bin to_oct to_regtypemod txid_current_snapshot txid_snapshot_xip txid_snapshot_xmax
    txid_snapshot_xmin txid_status txid_visible_in_snapshot unicode_assigned unicode_version uuid_extract_timestamp
    uuid_extract_version uuidv4 uuidv7 xid xmltext`,
  cast: 'bytea::int2 bytea::int4 bytea::int8 int2::bytea int4::bytea int8::bytea xid8::xid',
  type: 'pg_snapshot txid_snapshot',
  column: 'pg_stat_conflicts.cause',
  setting: 'backdate_commits event_triggers row_programs',
  extension: 'cube earthdistance fuzzystrmatch intarray ltree vector',
  field: {
    'L.kind': 'large objects',
    'checks.collation': 'a database locale',
    'checks.isNotEnforced': 'NOT ENFORCED constraints',
    'collation.isNondeterministic': 'this collation',
    'collation.provider': 'this collation',
    'columns.collation': 'index keys in the order of a locale',
    'columns.isVirtual': 'virtual generated columns',
    'databases.locale': 'a database locale',
    'event trigger.kind': 'event triggers',
    'family.definition': 'versioned definitions of partitioned tables',
    'foreignKeys.hasPeriod': 'foreign keys with PERIOD',
    'foreignKeys.isNotEnforced': 'NOT ENFORCED constraints',
    'indexes.isTemporal': 'keys with WITHOUT OVERLAPS',
    'indexes.method=hnsw': 'vector indexes',
    'indexes.method=ivfflat': 'vector indexes',
    'indexes.replacesOid': 'vector indexes',
    'indexes.training': 'vector indexes',
    'members.canSet': 'the option SET of a membership',
    'members.inherits': 'the option INHERIT of a membership',
    'notNull.isNotValidated': 'NOT NULL constraints with NOT VALID',
    'places.definition': 'versioned definitions of partitioned tables',
    'publication.sendsGenerated': 'publish_generated_columns',
    'table.collation': 'a database locale',
    'table.hasCopiedRows': 'online table rewrites',
    'table.storesLargeObjects': 'large objects',
  },
  syntax: {
    'array of.kind': 'arrays of %TYPE or %ROWTYPE',
    'cases.match=not matched by source': 'WHEN NOT MATCHED BY SOURCE',
    'delete.returningAliases': 'RETURNING WITH',
    'function call.json': 'SQL/JSON',
    'insert.returningAliases': 'RETURNING WITH',
    'is json.kind': 'SQL/JSON',
    'json format.kind': 'SQL/JSON',
    'merge.returning': 'MERGE with RETURNING',
    'merge.returningAliases': 'RETURNING WITH',
    'update.returningAliases': 'RETURNING WITH',
  },
};

/** Its additions are no entries of a registry. They are rules in sql/ddl/upgrade. */
const RELEASE_6: Release = {};

/** The additions to each registry, by name. */
export const additions = lazy(() => {
  const all = new Map<Registry, Map<string, Addition>>();
  for (const [since, release] of [
    [5, RELEASE_5],
    [6, RELEASE_6],
  ] as const) {
    for (const [registry, listed] of Object.entries(release) as [Registry, Names | Fields][]) {
      const byName = all.get(registry) ?? new Map<string, Addition>();
      const entries =
        typeof listed === 'string'
          ? listed.split(/\s+/).map((name) => [name, `${registry} ${name}`] as const)
          : Object.entries(listed);
      for (const [name, what] of entries) byName.set(name, { what, since });
      all.set(registry, byName);
    }
  }
  return all;
});

/** Returns undefined if every release that may run beside this one has the entry. */
export function additionOf(registry: Registry, name: string): Addition | undefined {
  const byName = additions().get(registry);
  const hasOverloads = registry === 'function' || registry === 'operator';
  return byName?.get(name) ?? (hasOverloads ? byName?.get(name.replace(/\(.*/, '')) : undefined);
}

/** Returns the additions among the fields of one object. An object without a `kind` is held by the field `holder`. */
export function fieldAdditions(
  registry: 'field' | 'syntax',
  node: object,
  holder: string,
): Addition[] {
  const owner = 'kind' in node && typeof node.kind === 'string' ? node.kind : holder;
  return Object.entries(node).flatMap(([field, value]: [string, unknown]) => {
    if (value === undefined || (Array.isArray(value) && value.length === 0)) return [];
    const name = `${owner}.${field}`;
    const ofValue =
      typeof value === 'string' ? additionOf(registry, `${name}=${value}`) : undefined;
    return ofValue ?? additionOf(registry, name) ?? [];
  });
}

/** Calls `visit` once for each object in a descriptor or a syntax tree, with the name of the field that holds it. */
export function visitObjects(root: object, visit: (node: object, holder: string) => void): void {
  const holders = new Map<object, string>([[root, '']]);
  // The loop also visits the entries that it adds.
  for (const [node, holder] of holders) {
    const isList = Array.isArray(node);
    if (!isList) visit(node, holder);
    for (const [field, part] of Object.entries(node) as [string, unknown][]) {
      // A column's `missing` is a value of the user's.
      if (typeof part !== 'object' || part === null || field === 'missing' || holders.has(part))
        continue;
      holders.set(part, isList || /^\d/.test(field) ? holder : field);
    }
  }
}
