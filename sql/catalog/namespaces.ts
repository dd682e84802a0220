/**
 * The namespaces of a schema. Objects in different namespaces may have the same name, as a table and a function may.
 * A key name combines a namespace and a name in one string. Name entries, caches and stored SQL use that form.
 */
import type { NameEntry } from './store/descriptor-codec.ts';
import type { Descriptor } from './descriptors.ts';
import { namedIndexes } from './descriptors.ts';
import { hiddenName, isLargeObjectTable } from './tables/large-object-tables.ts';

/** The stored prefix of each namespace. No identifier contains NUL. A prefix comes before those that it starts with. */
const PREFIXES = {
  routine: '\0\0\0',
  collation: '\0\0',
  'text search configuration': '\0text search configuration\0',
  'text search dictionary': '\0text search dictionary\0',
  publication: '\0publication\0',
  'event trigger': '\0event trigger\0',
  type: '\0',
  relation: '',
} as const;

export type Namespace = keyof typeof PREFIXES;

const NAMESPACES = Object.keys(PREFIXES) as Namespace[];

/** The namespace of each kind of descriptor, and the kind of its name entry. */
const NAMING: Readonly<Record<Descriptor['kind'], readonly [Namespace, NameEntry['kind']?]>> = {
  table: ['relation', 'table'],
  view: ['relation', 'view'],
  sequence: ['relation', 'sequence'],
  type: ['type', 'type'],
  collation: ['collation', 'collation'],
  publication: ['publication', 'publication'],
  'text search configuration': ['text search configuration', 'search'],
  'text search dictionary': ['text search dictionary', 'search'],
  'event trigger': ['event trigger', 'event'],
  overloads: ['routine', 'overloads'],
  routine: ['routine'],
  roles: ['relation'],
};

export function keyName(namespace: Namespace, name: string): string {
  return PREFIXES[namespace] + name;
}

export function parseKeyName(key: string): {
  readonly namespace: Namespace;
  readonly name: string;
} {
  const namespace = NAMESPACES.find((each) => key.startsWith(PREFIXES[each])) ?? 'relation';
  return { namespace, name: key.slice(PREFIXES[namespace].length) };
}

export function namespaceOf({ kind }: Descriptor): Namespace {
  return NAMING[kind][0];
}

/** Returns the name under which the catalog indexes a descriptor. */
export function keyNameOf(descriptor: Descriptor): string {
  const { kind, name, id } = descriptor;
  if (kind === 'table') return isLargeObjectTable(descriptor) ? hiddenName(name) : name;
  const key = keyName(namespaceOf(descriptor), name);
  // A routine is found through its overload list. Appending the id gives it a name that no lookup matches.
  return kind === 'routine' ? `${key}\0${id}` : key;
}

/** Returns the entries that lead to a descriptor, by key name. Those of a table include its indexes. */
export function nameEntriesOf(descriptor: Descriptor): ReadonlyMap<string, NameEntry> {
  const { id } = descriptor;
  const [, kind] = NAMING[descriptor.kind];
  const entries = new Map<string, NameEntry>();
  if (kind !== undefined) entries.set(keyNameOf(descriptor), { kind, id });
  if (isLargeObjectTable(descriptor)) return entries;
  for (const { name } of descriptor.kind === 'table' ? namedIndexes(descriptor) : [])
    entries.set(name, { kind: 'index', id });
  return entries;
}
