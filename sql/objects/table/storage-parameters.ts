/**
 * Storage parameters: the WITH (...) clause of tables and indexes. Names and values are validated as in PostgreSQL, and
 * appear in the system catalogs. There are no heap pages, so the only table parameters with an effect are those that
 * control automatic ANALYZE, the number of replicas, fencing and the concurrency mode.
 */
import { SqlError, notSupported, invalidParameterValue } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { StorageParameter } from '../../parser/ast/ast-schema.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { FENCED_BY, LOCK_NAME_BYTES_MAX } from '../../catalog/tables/fenced-by.ts';
import type { IndexMethod, OperatorClass } from '../../catalog/tables/operator-classes.ts';
import { booleanOf } from '../../catalog/tables/view-options.ts';
import { CONCURRENCY_MODE, MODE_VALUES } from '../../catalog/tables/concurrency-mode.ts';

interface Kind {
  readonly type: 'boolean' | 'integer' | 'real' | 'cleanup' | 'replicas' | 'lock name' | 'mode';
  readonly min?: number;
  readonly max?: number;
}

const INT_MAX = 2147483647;
const BOOLEAN: Kind = { type: 'boolean' };
const REPLICAS: Kind = { type: 'replicas' };
const within = (min: number, max: number): Kind => ({ type: 'integer', min, max });
const share = (max: number): Kind => ({ type: 'real', min: 0, max });

/** Vacuum parameters, which are also accepted with the `toast.` prefix. */
const VACUUM: ReadonlyMap<string, Kind> = new Map([
  ['autovacuum_enabled', BOOLEAN],
  ['autovacuum_vacuum_threshold', within(0, INT_MAX)],
  ['autovacuum_vacuum_insert_threshold', within(-1, INT_MAX)],
  ['autovacuum_vacuum_cost_limit', within(1, 10_000)],
  ['autovacuum_vacuum_cost_delay', share(100)],
  ['autovacuum_vacuum_scale_factor', share(100)],
  ['autovacuum_vacuum_insert_scale_factor', share(100)],
  ['autovacuum_freeze_min_age', within(0, 1_000_000_000)],
  ['autovacuum_freeze_max_age', within(100_000, 2_000_000_000)],
  ['autovacuum_freeze_table_age', within(0, 2_000_000_000)],
  ['autovacuum_multixact_freeze_min_age', within(0, 1_000_000_000)],
  ['autovacuum_multixact_freeze_max_age', within(10_000, 2_000_000_000)],
  ['autovacuum_multixact_freeze_table_age', within(0, 2_000_000_000)],
  ['log_autovacuum_min_duration', within(-1, INT_MAX)],
  ['vacuum_index_cleanup', { type: 'cleanup' }],
  ['vacuum_truncate', BOOLEAN],
]);
const TABLE: ReadonlyMap<string, Kind> = new Map([
  ...VACUUM,
  ['fillfactor', within(10, 100)],
  ['autovacuum_analyze_threshold', within(0, INT_MAX)],
  ['autovacuum_analyze_scale_factor', share(100)],
  ['toast_tuple_target', within(128, 8160)],
  ['parallel_workers', within(0, 1024)],
  ['user_catalog_table', BOOLEAN],
  ['replicas', REPLICAS],
  [CONCURRENCY_MODE, { type: 'mode' }],
  [FENCED_BY, { type: 'lock name' }],
]);
const FILLFACTOR = ['fillfactor', within(10, 100)] as const;
const INDEX: Readonly<Record<IndexMethod, ReadonlyMap<string, Kind>>> = {
  btree: new Map([FILLFACTOR, ['deduplicate_items', BOOLEAN]]),
  hash: new Map([FILLFACTOR]),
  spgist: new Map([FILLFACTOR]),
  gist: new Map([FILLFACTOR, ['buffering', { type: 'cleanup' }]]),
  gin: new Map([
    ['fastupdate', BOOLEAN],
    ['gin_pending_list_limit', within(64, INT_MAX)],
  ]),
  hnsw: new Map([
    ['m', within(2, 100)],
    ['ef_construction', within(4, 1000)],
  ]),
  ivfflat: new Map([['lists', within(1, 32_768)]]),
  brin: new Map([
    ['pages_per_range', within(1, 131_072)],
    ['autosummarize', BOOLEAN],
  ]),
};

/** Parameters of operator classes. Each pattern is matched against the index method followed by the class name. */
const OPERATOR_CLASS_PARAMETERS: readonly (readonly [RegExp, Readonly<Record<string, Kind>>])[] = [
  [/^gist (tsvector|gist_trgm|gist_hstore)_ops$/, { siglen: within(1, 2024) }],
  [/_minmax_multi_ops$/, { values_per_range: within(8, 256) }],
  [
    /_bloom_ops$/,
    {
      n_distinct_per_range: { type: 'real', min: -1, max: INT_MAX },
      false_positive_rate: { type: 'real', min: 0.0001, max: 0.25 },
    },
  ],
];

export function checkTableParameters(parameters: readonly StorageParameter[]): void {
  check(parameters, (name) => {
    const [own, space] = name.split('.').reverse();
    if (space === undefined) return TABLE.get(name);
    if (space === 'toast') return VACUUM.get(own ?? '');
    throw invalidParameterValue(`unrecognized parameter namespace "${space}"`);
  });
}

export function checkAccessMethod(name: string): void {
  if (name === 'heap') return;
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `access method "${name}" does not exist`);
}

/** Returns the replica count given to ALTER CLUSTER, for which `replicas` is the only valid parameter. */
export function clusterReplicaCountOf(parameters: readonly StorageParameter[]): number {
  const other = parameters.find(({ name }) => name !== 'replicas');
  if (other !== undefined) throw invalidParameterValue(`unrecognized parameter "${other.name}"`);
  check(parameters, () => REPLICAS);
  return Number(parameters[0]?.value);
}

type StoredParameters = TableDescriptor['parameters'];

/**
 * Returns a table's stored parameters after SET or RESET. Returns `before` itself if none of the given parameters is
 * one that a table stores.
 */
export function parametersAfter(
  before: StoredParameters,
  parameters: readonly StorageParameter[],
  isReset = false,
): StoredParameters {
  const kept = parameters.filter(({ name }) => TABLE.has(name));
  if (kept.length === 0) return before;
  const after = new Map(Object.entries(before ?? {}));
  for (const { name, value = 'true' } of kept) {
    after.delete(name);
    if (!isReset) after.set(name, value);
  }
  return after.size === 0 ? undefined : Object.fromEntries(after);
}

/**
 * Returns the number of row changes above which a table with `rows` rows is analyzed automatically. Returns Infinity if
 * `autovacuum_enabled` is off.
 */
export function analyzeThreshold({ parameters = {} }: TableDescriptor, rows: number): number {
  const {
    autovacuum_enabled: enabled = 'on',
    autovacuum_analyze_threshold: threshold = '50',
    autovacuum_analyze_scale_factor: factor = '0.1',
  } = parameters;
  if (booleanOf(enabled) !== true) return Infinity;
  return Number(threshold) + Number(factor) * rows;
}

/** Formats the parameters as `name=value` strings. Returns undefined if there are none. */
export function parameterTexts(parameters: readonly StorageParameter[]): string[] | undefined {
  const texts = parameters.map(({ name, value = 'true' }) => `${name}=${value}`);
  return texts.length === 0 ? undefined : texts;
}

export function checkIndexParameters(
  parameters: readonly StorageParameter[],
  method: IndexMethod = 'btree',
): void {
  check(parameters, (name) => INDEX[method].get(name));
}

export function checkClassParameters(
  parameters: readonly StorageParameter[],
  { method, name, parameters: ranges }: OperatorClass,
): void {
  if (parameters.length === 0) return;
  const own =
    ranges &&
    Object.fromEntries(Object.entries(ranges).map(([key, range]) => [key, within(...range)]));
  const [, known = own] =
    OPERATOR_CLASS_PARAMETERS.find(([names]) => names.test(`${method} ${name}`)) ?? [];
  if (known === undefined) throw invalidParameterValue(`operator class ${name} has no options`);
  check(parameters, (each) => (Object.hasOwn(known, each) ? known[each] : undefined));
}

export function checkTablespace(name: string): void {
  if (name === 'pg_default') return;
  if (name === 'pg_global')
    throw invalidParameterValue('only shared relations can be placed in pg_global tablespace');
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `tablespace "${name}" does not exist`);
}

function check(
  parameters: readonly StorageParameter[],
  kindOf: (name: string) => Kind | undefined,
): void {
  const seen = new Set<string>();
  for (const { name, value } of parameters) {
    if (name === 'oids') {
      if (value !== undefined && booleanOf(value) !== true) continue;
      throw notSupported('tables declared WITH OIDS are not supported');
    }
    const kind = kindOf(name);
    const shown = name.split('.').at(-1) ?? name;
    if (kind === undefined) throw invalidParameterValue(`unrecognized parameter "${shown}"`);
    if (seen.has(name))
      throw invalidParameterValue(`parameter "${shown}" specified more than once`);
    seen.add(name);
    if (kind.type === 'lock name') checkLockParameter(name, value);
    else checkValue(shown, kind, value ?? 'true');
  }
}

function checkLockParameter(name: string, value = ''): void {
  if (value === '') throw invalidParameterValue(`option "${name}" requires the name of a lock`);
  if (Buffer.byteLength(value) > LOCK_NAME_BYTES_MAX)
    throw invalidParameterValue(
      `the lock name in option "${name}" is longer than ${LOCK_NAME_BYTES_MAX} bytes`,
    );
}

function checkValue(name: string, { type, min = 0, max = 0 }: Kind, value: string): void {
  if (type === 'mode') {
    if (MODE_VALUES.includes(value.toLowerCase())) return;
    const message = `invalid value for enum option "${name}": ${value}`;
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message, {
      detail: `Valid values are ${MODE_VALUES.join(', ')}.`,
    });
  }
  if (type === 'replicas') {
    if (['3', '5', '7'].includes(value)) return;
    const message = `invalid value for option "${name}": ${value}`;
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message, {
      detail: 'Valid values are "3", "5", and "7".',
    });
  }
  if (type === 'boolean' || type === 'cleanup') {
    if (booleanOf(value) !== undefined) return;
    if (type === 'cleanup' && value.toLowerCase() === 'auto') return;
    const what = type === 'cleanup' ? 'enum' : 'boolean';
    throw invalidParameterValue(`invalid value for ${what} option "${name}": ${value}`);
  }
  const number = Number(value);
  const isWhole = /^[-+]?\d+$/.test(value);
  if (Number.isNaN(number) || (type === 'integer' && !isWhole)) {
    const what = type === 'integer' ? 'integer' : 'floating point';
    throw invalidParameterValue(`invalid value for ${what} option "${name}": ${value}`);
  }
  if (number >= min && number <= max) return;
  const digits = type === 'real' ? 6 : 0;
  throw new SqlError(
    SQLSTATE.INVALID_PARAMETER_VALUE,
    `value ${value} out of bounds for option "${name}"`,
    { detail: `Valid values are between "${min.toFixed(digits)}" and "${max.toFixed(digits)}".` },
  );
}
