/**
 * Compares the registries and the stored types with those of the releases that may run beside this one. Whatever such
 * a release lacks needs its version in sql/catalog/releases. `npm run releases` regenerates the lists of the releases.
 */
import { describe, expect, it } from 'vitest';
import { lazy } from '../../../base/lazy.ts';
import { OLDEST_PEER_VERSION, RELEASE_VERSION } from '../../../base/version.ts';
import type { Registry } from '../../../sql/catalog/releases/additions.ts';
import { additionOf, additions } from '../../../sql/catalog/releases/additions.ts';
import { FOLD_CONTEXT } from '../../../sql/compile/fold-context.ts';
import { EXTENSIONS } from '../../../sql/extensions/all-extensions.ts';
import { aggregateSignatures } from '../../../sql/functions/aggregates/aggregates.ts';
import { operatorTable } from '../../../sql/functions/operators/operator-table.ts';
import { functionSignatures } from '../../../sql/functions/scalar-functions.ts';
import { windowSignatures } from '../../../sql/functions/windows/window-functions.ts';
import { ALL_SETTINGS } from '../../../sql/session/settings/setting-definitions.ts';
import { listedCasts } from '../../../sql/types/casts/casts.ts';
import { decodeText } from '../../../sql/types/text-format.ts';
import { allTypes, catalogNameOf } from '../../../sql/types/type-registry.ts';
import RELEASED from '../../releases/data/registries.json' with { type: 'json' };
import { builtInsOf } from '../../releases/registries.ts';
import { storedFieldsOf } from '../../releases/stored-fields.ts';
import { ROOT } from '../../support/project-root.ts';

/** The additions that need no gate, each after the reason. */
const HARMLESS = [
  // Every release accepts any setting with a dot in its name.
  /^setting .*\./,
  // Every release has these casts, through the text format.
  /^cast (text|varchar|bpchar)::xml$/,
  // The parser of PL/pgSQL collects this list from the declarations. It has no syntax of its own.
  /^syntax types\.(name|type)$/,
];

const builtIns = lazy(() =>
  builtInsOf({
    EXTENSIONS,
    aggregateSignatures,
    operatorTable,
    functionSignatures,
    windowSignatures,
    ALL_SETTINGS,
    listedCasts,
    decodeText,
    FOLD_CONTEXT,
    allTypes,
    catalogNameOf,
  }),
);
const fieldsOf = lazy(() => storedFieldsOf(ROOT));

function entriesOf(lists: Readonly<Record<string, readonly string[]>>): string[] {
  return Object.entries(lists).flatMap(([registry, names]) =>
    names.map((name) => `${registry} ${name}`),
  );
}

function split(entry: string): [string, string] {
  const at = entry.indexOf(' ');
  return [entry.slice(0, at), entry.slice(at + 1)];
}

/** Returns the version from which a definition may use an entry such as `function crc32(bytea)`. */
function sinceOf(entry: string): number {
  const [registry, name] = split(entry);
  if (registry !== 'input') return additionOf(registry as Registry, name)?.since ?? 0;
  const [typeName] = split(name);
  return additionOf('type', typeName)?.since ?? 0;
}

/** Lists what this tree has, without the parts of fields that are refused as a whole at `version`. */
function currentEntries(version: number): string[] {
  const fields = (registry: 'field' | 'syntax'): string[] =>
    fieldsOf()(registry, (name) => sinceOf(`${registry} ${name}`) > version);
  return entriesOf({ ...builtIns(), field: fields('field'), syntax: fields('syntax') });
}

function releasedEntries(version: number): Set<string> {
  const releases = RELEASED.releases.filter((each) => each.version <= version);
  return new Set(releases.flatMap(({ added }) => entriesOf(added)));
}

const VERSIONS = Array.from(
  { length: RELEASE_VERSION - OLDEST_PEER_VERSION },
  (_, i) => OLDEST_PEER_VERSION + i,
);

it('has the lists of every release that may run beside this one', () => {
  expect(RELEASED.releases.map(({ version }) => version)).toEqual(VERSIONS);
});

describe.each(VERSIONS)('beside release %i', (version) => {
  it('everything that the release lacks has a later version', () => {
    const released = releasedEntries(version);
    const ungated = currentEntries(version).filter(
      (entry) =>
        !released.has(entry) &&
        sinceOf(entry) <= version &&
        !HARMLESS.some((pattern) => pattern.test(entry)),
    );
    expect(ungated, 'list these in sql/catalog/releases').toEqual([]);
  });

  it('nothing that the release has is refused', () => {
    const names = [...releasedEntries(version)].filter((entry) => !entry.startsWith('input '));
    expect(names.filter((entry) => sinceOf(entry) > version)).toEqual([]);
  });
});

it('every addition names something that exists', () => {
  const all = currentEntries(RELEASE_VERSION);
  const known = new Set([...all, ...all.map((entry) => entry.replace(/\(.*/, ''))]);
  const listed = [...additions()].flatMap(([registry, byName]) =>
    [...byName.keys()].map((name) => `${registry} ${name}`),
  );
  expect(listed.filter((entry) => !known.has(entry))).toEqual([]);
});
