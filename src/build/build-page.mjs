// Builds the browser programs into dist/src/app/console/page. Each becomes one self-contained script and one style
// sheet. This file is plain JavaScript, like setup.mjs, which runs the build.
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { build } from 'rolldown';

const PAGE = 'src/app/console/page';

/**
 * The programs and their folders. Each has a `main.tsx`, and uses the page's shared style sheets followed by those in
 * its folder.
 */
const PROGRAMS = { console: '.', replay: 'replay' };

export async function buildPage(root) {
  const from = path.join(root, PAGE);
  const to = path.join(root, 'dist', PAGE);
  // Preact's license requires this notice in every copy.
  const licence = readFileSync(path.join(root, 'node_modules/preact/LICENSE'), 'utf8');
  for (const [name, folder] of Object.entries(PROGRAMS)) {
    const input = path.join(from, folder, 'main.tsx');
    if (!existsSync(input)) continue;
    await build({
      input,
      platform: 'browser',
      tsconfig: path.join(from, 'tsconfig.json'),
      logLevel: 'warn',
      output: {
        file: path.join(to, `${name}.js`),
        format: 'iife',
        minify: true,
        postBanner: `/*! Contains Preact.\n${licence}*/`,
      },
    });
    const sheets = [path.join(from, 'style'), path.join(from, folder)].flatMap(sheetsIn);
    writeFileSync(path.join(to, `${name}.css`), sheets.join('\n'));
  }
  for (const name of ['index.html', 'icon.svg']) cpSync(path.join(from, name), path.join(to, name));
}

/** Returns the contents of the directory's style sheets, sorted by file name. */
function sheetsIn(dir) {
  const names = readdirSync(dir).filter((name) => name.endsWith('.css'));
  return names.sort().map((name) => readFileSync(path.join(dir, name), 'utf8'));
}
