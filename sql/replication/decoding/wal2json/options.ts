/** The options of the `wal2json` plugin. Their names and defaults are those of wal2json 2.6. */
import type { TableDescriptor } from '../../../catalog/descriptors.ts';
import { PUBLISHED_OPERATIONS, type PublishedOperation } from '../../../catalog/publications.ts';
import { OptionReader, originFilterError } from '../plugin.ts';
import type { PluginOptions } from '../stream-api.ts';

const FLAG_DEFAULTS = {
  'include-transaction': true,
  'include-xids': false,
  'include-timestamp': false,
  'include-origin': false,
  'include-lsn': false,
  'include-schemas': true,
  'include-types': true,
  'include-type-oids': false,
  'include-typmod': true,
  'include-domain-data-type': false,
  'include-column-positions': false,
  'include-not-null': false,
  'include-default': false,
  'include-pk': false,
  'numeric-data-types-as-string': false,
  'pretty-print': false,
  'write-in-chunks': false,
};

type Flag = keyof typeof FLAG_DEFAULTS;

const FLAGS = Object.keys(FLAG_DEFAULTS) as Flag[];
const LISTS = [
  'actions',
  'add-tables',
  'filter-tables',
  'add-msg-prefixes',
  'filter-msg-prefixes',
] as const;
const NAMES = ['format-version', ...FLAGS, ...LISTS, 'filter-origins'] as const;

type Reader = OptionReader<(typeof NAMES)[number]>;

export type Wal2jsonFlags = Readonly<Record<Flag, boolean>>;

export interface Wal2jsonOptions {
  readonly version: 1 | 2;
  readonly flags: Wal2jsonFlags;
  readonly operations: ReadonlySet<PublishedOperation>;
  readonly acceptsMessage: (prefix: string) => boolean;
  includes(table: TableDescriptor): boolean;
}

export function readOptions(given: PluginOptions): Wal2jsonOptions {
  const options: Reader = new OptionReader('wal2json', given, NAMES);
  const version = Number(options.text('format-version') ?? 1);
  if (version !== 1 && version !== 2) throw options.invalid('format-version', 'Use 1 or 2.');
  if (options.text('filter-origins')?.trim()) throw originFilterError('filter-origins');
  const flags = Object.fromEntries(
    FLAGS.map((name) => [name, options.flag(name, FLAG_DEFAULTS[name])]),
  ) as Wal2jsonFlags;
  const operations = new Set(readActions(options));
  // Format 1 has no record for TRUNCATE.
  if (version === 1) operations.delete('truncate');
  const isAdded = tableMatcher(options, 'add-tables', '*.*');
  const isFiltered = tableMatcher(options, 'filter-tables', '');
  const added = prefixesIn(options.text('add-msg-prefixes'));
  const filtered = prefixesIn(options.text('filter-msg-prefixes'));
  const acceptsMessage = (prefix: string): boolean =>
    !filtered.has(prefix) && (added.size === 0 || added.has(prefix));
  return {
    version,
    flags,
    operations,
    acceptsMessage,
    includes: (table) => isAdded(table) && !isFiltered(table),
  };
}

function prefixesIn(list = ''): ReadonlySet<string> {
  return new Set(list.trim() === '' ? [] : list.split(',').map((each) => each.trim()));
}

function readActions(options: Reader): readonly PublishedOperation[] {
  const text = options.text('actions');
  if (text === undefined) return PUBLISHED_OPERATIONS;
  return (text.trim() === '' ? [] : text.split(',')).map((word) => {
    const action = PUBLISHED_OPERATIONS.find((each) => each === word.trim());
    if (action !== undefined) return action;
    throw options.invalid('actions', `The actions are ${PUBLISHED_OPERATIONS.join(', ')}.`);
  });
}

/** A list has entries of the form `schema.table`. An asterisk matches any name, and a backslash escapes a character. */
function tableMatcher(
  options: Reader,
  name: 'add-tables' | 'filter-tables',
  otherwise: string,
): (table: TableDescriptor) => boolean {
  const text = options.text(name) ?? otherwise;
  const entry = /\s*((?:\\.|[^\\\s,.])+)\.((?:\\.|[^\\\s,])+)\s*(?:,|$)/sy;
  const patterns: (string | undefined)[][] = [];
  while (entry.lastIndex < text.trimEnd().length) {
    const parts = entry.exec(text)?.slice(1);
    if (parts === undefined)
      throw options.invalid(name, 'Write a list such as public.orders,audit.*,*.log.');
    patterns.push(
      parts.map((part) => (part === '*' ? undefined : part.replaceAll(/\\(.)/gs, '$1'))),
    );
  }
  return (table) =>
    patterns.some(
      ([schema = table.schema, relation = table.name]) =>
        schema === table.schema && relation === table.name,
    );
}
