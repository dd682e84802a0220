/**
 * Vitest's global setup. It bundles the product modules that the selected tests import, from the current sources, into
 * a file that lasts for one run.
 */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { pathToFileURL } from 'node:url';
import type { Plugin } from 'rolldown';
import { build } from 'rolldown';
import type { TestProject } from 'vitest/node';
import { ROOT } from '../project-root.ts';
import { IMPORT, fromRoot, importedFile, isTestCode, usesBundle } from './product-imports.ts';

/** The functions that tests replace with `vi.spyOn`. Any other export of the bundle is read-only. */
const REPLACEABLE: Readonly<Record<string, string>> = {
  'sql/exec/tables/table-sample.ts': 'statisticsOf',
  'sql/optimize/decorrelate.ts': 'decorrelate',
  'sql/optimize/optimizer.ts': 'optimize',
};

const LATE_IMPORT = /\bimport\(('\.[^']+')\)/g;

export default async function setup({ vitest }: TestProject): Promise<void> {
  if (!usesBundle(vitest)) return;
  // The bundle must be inside the project to find the packages.
  const cache = path.join(ROOT, 'node_modules/.cache');
  fs.mkdirSync(cache, { recursive: true });
  const dir = fs.mkdtempSync(path.join(cache, 'product-'));
  process.once('exit', () => fs.rmSync(dir, { recursive: true, force: true }));
  const input = path.join(dir, 'entry.mjs');
  const file = path.join(dir, 'product.mjs');
  fs.writeFileSync(input, entryFor(productFilesOf(vitest.state.getPaths())));
  await build({
    input,
    platform: 'node',
    logLevel: 'silent',
    treeshake: false,
    external: (name) => !name.startsWith('.') && !path.isAbsolute(name),
    plugins: [replaceableFunctions(), moduleLocations()],
    output: { file, comments: false, sourcemap: true, sourcemapExcludeSources: true },
  });
  process.env['PRODUCT_BUNDLE'] = file;
}

/** Returns the product files that the test files import, directly or through other test code. */
function productFilesOf(testFiles: readonly string[]): string[] {
  const files = new Set(testFiles.map(fromRoot));
  for (const file of files) {
    if (!isTestCode(file)) continue;
    const importer = path.join(ROOT, file);
    for (const [, , name = ''] of fs.readFileSync(importer, 'utf8').matchAll(IMPORT)) {
      files.add(importedFile(importer, name));
    }
  }
  return [...files].filter((file) => !isTestCode(file)).sort();
}

function entryFor(files: readonly string[]): string {
  const lines = files.map((file, i) => {
    const exports =
      file in REPLACEABLE
        ? `Object.assign(m${i}.replaceable, { ...m${i}, ...m${i}.replaceable })`
        : `m${i}`;
    return `import * as m${i} from ${JSON.stringify(path.join(ROOT, file))};
      productModules[${JSON.stringify(file)}] = ${exports};`;
  });
  return ['globalThis.productModules = {};', ...lines].join('\n');
}

/** The edits of both plugins move no line, so the source map remains valid. */
function replaceableFunctions(): Plugin {
  const id = Object.keys(REPLACEABLE).map((file) => `**/${file}`);
  const handler = (code: string, file: string) => {
    const name = REPLACEABLE[fromRoot(file)] ?? '';
    const added = `export const replaceable = { ${name} };
      ${name} = (...args) => replaceable.${name}(...args);`;
    return { code: code + added, map: null };
  };
  return { name: 'replaceable-functions', transform: { filter: { id }, handler } };
}

/**
 * Gives each module its own `import.meta.url`, and makes dynamic imports static. The bundler would otherwise split the
 * bundle, or turn constants into variables.
 */
function moduleLocations(): Plugin {
  const handler = (code: string, file: string) => {
    const names: string[] = [];
    const body = code
      .replaceAll('import.meta.url', JSON.stringify(pathToFileURL(file)))
      .replace(LATE_IMPORT, (_, name: string) => `Promise.resolve(late${names.push(name) - 1})`);
    const imports = names.map((name, i) => `import * as late${i} from ${name};`);
    return { code: [body, ...imports].join('\n'), map: null };
  };
  const filter = { code: ['import.meta.url', "import('."] };
  return { name: 'module-locations', transform: { filter, handler } };
}
