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

/** The libraries in the page, with the style sheets that they need. Their licenses require a notice in every copy. */
const LIBRARIES = { preact: [], uplot: ['dist/uPlot.min.css'] };

/** Returns the paths of the modules that the programs contain. */
export async function buildPage(root) {
  const from = path.join(root, PAGE);
  const to = path.join(root, 'dist', PAGE);
  const read = (library, file) =>
    readFileSync(path.join(root, 'node_modules', library, file), 'utf8');
  const librariesIn = (chunk) =>
    Object.keys(LIBRARIES).filter((library) =>
      chunk.moduleIds.some((id) => path.normalize(id).includes(path.join('node_modules', library))),
    );
  const moduleIds = [];
  for (const [name, folder] of Object.entries(PROGRAMS)) {
    const input = path.join(from, folder, 'main.tsx');
    if (!existsSync(input)) continue;
    const {
      output: [script],
    } = await build({
      input,
      platform: 'browser',
      tsconfig: path.join(from, 'tsconfig.json'),
      logLevel: 'warn',
      output: {
        file: path.join(to, `${name}.js`),
        format: 'iife',
        minify: true,
        postBanner: (chunk) =>
          librariesIn(chunk)
            .map((library) => `/*! Contains ${library}.\n${read(library, 'LICENSE')}*/`)
            .join('\n'),
      },
    });
    moduleIds.push(...script.moduleIds);
    const sheets = [
      ...librariesIn(script).flatMap((library) =>
        LIBRARIES[library].map((file) => read(library, file)),
      ),
      ...[path.join(from, 'style'), path.join(from, folder)].flatMap(sheetsIn),
    ];
    writeFileSync(path.join(to, `${name}.css`), sheets.join('\n'));
  }
  for (const name of ['index.html', 'icon.svg']) cpSync(path.join(from, name), path.join(to, name));
  return moduleIds;
}

/** Returns the contents of the directory's style sheets, sorted by file name. */
function sheetsIn(dir) {
  const names = readdirSync(dir).filter((name) => name.endsWith('.css'));
  return names.sort().map((name) => readFileSync(path.join(dir, name), 'utf8'));
}
