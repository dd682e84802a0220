/**
 * Divides the golden SQL scripts into shards. Vitest runs each test file in one worker, so a long suite needs several
 * files.
 */
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { ROOT } from './project-root.ts';
import type { ScriptHost } from './script-host.ts';
import { runGolden } from './sql-golden.ts';

export const SCRIPTS_DIR = path.join(ROOT, 'test/golden/sql');
const SHARD_COUNT = 2;

export const ALL_SCRIPTS: readonly string[] = readdirSync(SCRIPTS_DIR)
  .filter((name) => name.endsWith('.txt'))
  .sort();

/** The scripts that take the most CPU time. The slow tier runs them in place of the quick tier. */
export const LONG_SCRIPTS: readonly string[] = [
  'alter-hierarchies.txt',
  'analyze.txt',
  'catalogs.txt',
  'collations.txt',
  'composite-types.txt',
  'coord-extension.txt',
  'coord-fenced-tables.txt',
  'ctid.txt',
  'database-locales.txt',
  'domains.txt',
  'event-order.txt',
  'event-trigger-commands.txt',
  'event-triggers.txt',
  'extension-members.txt',
  'functions-indexed.txt',
  'historical-privileges.txt',
  'inverted-indexes.txt',
  'json-paths.txt',
  'large-objects.txt',
  'min-max.txt',
  'newer-ddl.txt',
  'newer-function-names.txt',
  'nondeterministic-collations.txt',
  'notifications.txt',
  'number-types.txt',
  'publications.txt',
  'read-filters.txt',
  'routine-catalogs.txt',
  'temporal-keys.txt',
  'temporary.txt',
  'trigger-semantics.txt',
  'virtual-columns.txt',
  'windows.txt',
];

export function scriptsOfShard(shard: 'even' | 'odd'): readonly string[] {
  return ALL_SCRIPTS.filter((_, i) => i % SHARD_COUNT === (shard === 'even' ? 0 : 1));
}

export function shortScriptsOfShard(shard: 'even' | 'odd'): readonly string[] {
  return scriptsOfShard(shard).filter((name) => !LONG_SCRIPTS.includes(name));
}

const PROGRAM_ROUTES = [
  'routeLatestRow',
  'routeRowAtLeader',
  'routeRowInOwnTxn',
  'routeRowInBlock',
] as const;

/**
 * Defines one test for each script, each with its own host. If the host forces row programs on or off, the counters
 * must show that. `optionalRoutes` names the routes that no statement of these scripts needs.
 */
export function describeSqlScripts(
  title: string,
  scripts: readonly string[],
  makeHost: (file: string) => ScriptHost | Promise<ScriptHost>,
  optionalRoutes: readonly (typeof PROGRAM_ROUTES)[number][] = [],
): void {
  describe(title, () => {
    const totals = PROGRAM_ROUTES.map(() => 0);
    let forcedOn = 0;
    for (const file of scripts) {
      it(file, async () => {
        const host = await makeHost(file);
        await runGolden(path.join(SCRIPTS_DIR, file), host);
        const counts = PROGRAM_ROUTES.map((route) => host.counters?.[route] ?? 0);
        counts.forEach((count, i) => (totals[i]! += count));
        if (host.rowPrograms === 'always') forcedOn++;
        if (host.rowPrograms === 'off') expect(counts).toEqual([0, 0, 0, 0]);
      });
    }
    afterAll(() => {
      if (forcedOn < scripts.length) return;
      const unused = PROGRAM_ROUTES.filter(
        (route, i) => totals[i] === 0 && !optionalRoutes.includes(route),
      );
      expect(unused).toEqual([]);
      expect(totals.reduce((sum, count) => sum + count)).toBeGreaterThan(3 * scripts.length);
    });
  });
}
