/**
 * What each release has added to the registries and to the stored types, since `OLDEST_PEER_VERSION`. Below that cluster
 * version, sql/ddl/upgrade keeps an entry out of descriptors. test/unit/sql/additions.test.ts fails for
 * anything that an earlier release lacks and that is missing here.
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
  readonly setting?: Names;
  readonly extension?: Names;
  /** The fields of descriptors. */
  readonly field?: Fields;
  /** The fields of the syntax trees of stored SQL. */
  readonly syntax?: Fields;
}

export type Registry = keyof Release;

/** What each release above `OLDEST_PEER_VERSION` has added, by its version. */
const RELEASES: ReadonlyMap<number, Release> = new Map([
  [
    9,
    {
      setting: 'idle_blocker_timeout idle_blocker_session_timeout',
      field: {
        'uses.indexOid': 'a literal that names an index',
        'uses.isSchema': 'a literal that names a schema',
        'defaultUses.indexOid': 'a literal that names an index',
        'defaultUses.isSchema': 'a literal that names a schema',
      },
    },
  ],
]);

/** The additions to each registry, by name. */
export const additions = lazy(() => {
  const all = new Map<Registry, Map<string, Addition>>();
  for (const [since, release] of RELEASES) {
    for (const [registry, listed] of Object.entries(release) as [Registry, Names | Fields][]) {
      const byName = all.getOrInsertComputed(registry, () => new Map<string, Addition>());
      const entries =
        typeof listed === 'string'
          ? listed.split(/\s+/).map((name) => [name, `${registry} ${name}`] as const)
          : Object.entries(listed);
      for (const [name, what] of entries) byName.set(name, { what, since });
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
