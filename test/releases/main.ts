/**
 * `npm run releases` regenerates data/registries.json from the history: what each release that may run beside this one
 * has in its registries and its stored types. test/unit/sql/additions.test.ts compares this tree with it.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'rolldown';
import { must } from '../../base/assert.ts';
import { OLDEST_PEER_VERSION, RELEASE_VERSION } from '../../base/version.ts';
import { writeFormatted } from '../support/formatted-file.ts';
import { ROOT } from '../support/project-root.ts';
import { commitOfRelease, install, sourceOf } from '../support/released-program.ts';
import type { Registries } from './registries.ts';
import { builtInsOf } from './registries.ts';
import { storedFieldsOf } from './stored-fields.ts';

const MODULES = [
  'compile/fold-context',
  'extensions/all-extensions',
  'functions/aggregates/aggregates',
  'functions/operators/operator-table',
  'functions/scalar-functions',
  'functions/windows/window-functions',
  'session/settings/setting-definitions',
  'types/casts/casts',
  'types/text-format',
  'types/type-registry',
];

async function namesIn(commit: string): Promise<Record<string, string[]>> {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-release-'));
  try {
    const source = must(sourceOf(commit), `the clone does not contain commit ${commit}`);
    await install(source, dir);
    const paths = MODULES.map((name) => `./sql/${name}.ts`);
    const lines = paths.map((each) => `export * from '${each}';`);
    fs.writeFileSync(path.join(dir, 'registries.ts'), lines.join('\n'));
    const file = path.join(dir, 'registries.mjs');
    await build({
      cwd: dir,
      input: 'registries.ts',
      platform: 'node',
      logLevel: 'silent',
      external: (name, importer) => importer !== undefined && /^[^./]/.test(name),
      output: { file },
    });
    const registries = (await import(pathToFileURL(file).href)) as Registries;
    const fieldsOf = storedFieldsOf(dir);
    return { ...builtInsOf(registries), field: fieldsOf('field'), syntax: fieldsOf('syntax') };
  } finally {
    fs.rmSync(dir, { recursive: true, force: true });
  }
}

const releases = [];
let previous: Record<string, string[]> = {};
for (let version = OLDEST_PEER_VERSION; version < RELEASE_VERSION; version++) {
  const commit = commitOfRelease(version);
  const all = await namesIn(commit);
  const added = Object.entries(all).map(([kind, names]) => {
    const known = new Set(previous[kind]);
    return [kind, [...new Set(names)].filter((name) => !known.has(name)).sort()] as const;
  });
  releases.push({ version, commit, added: Object.fromEntries(added) });
  previous = all;
}
const about = 'The names in the registries of each release that the release before it lacks.';
writeFormatted(
  path.join(ROOT, 'test/releases/data/registries.json'),
  JSON.stringify({ about, regenerate: 'npm run releases', releases }, null, 2),
);
