// Reduces the size of the shipped code. No statement is rewritten, and functions, classes and members keep their
// names for stack traces and profiles.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { minifySync } from 'rolldown/utils';
import { checked } from './build-modules.mjs';

/** Options that remove whitespace and shorten the names of local variables. */
export const MINIFY = { compress: false, mangle: { toplevel: false, keepNames: true } };

const STAND_IN = /\uA66E|\\uA66E/gi;

/** A script keeps its lines, because Node.js prints the whole line of an uncaught error. */
export function minifiedScript(file, code) {
  const codegen = { removeWhitespace: false, asciiOnly: true };
  return minified(file, code, { codegen }).code;
}

/**
 * Minifies the compiled modules in the given folders of dist, and updates their source maps. This must be the last
 * step, because the others match the modules' text.
 */
export function minifyModules(dist, folders) {
  for (const folder of folders) {
    for (const name of readdirSync(path.join(dist, folder), { recursive: true })) {
      const file = path.join(dist, folder, name);
      if (name.endsWith('.js') && existsSync(`${file}.map`)) minifyModule(file);
    }
  }
}

function minifyModule(file) {
  const inputMap = JSON.parse(readFileSync(`${file}.map`, 'utf8'));
  const options = { module: true, sourcemap: true, inputMap };
  const { code, map } = minified(file, readFileSync(file, 'utf8'), options);
  writeFileSync(file, `${code}\n//# sourceMappingURL=${path.basename(file)}.map\n`);
  writeFileSync(`${file}.map`, JSON.stringify({ ...map, sourcesContent: undefined }));
}

/** The minifier always renames private members, so their `#` is a letter while it runs. */
function minified(file, source, options) {
  if (source.search(STAND_IN) !== -1)
    throw new Error(`${file} contains U+A66E, which the build reserves`);
  const disguised = source.replace(/#(?=[a-z_])/gi, '\uA66E');
  const { code, map } = checked(minifySync(file, disguised, { ...MINIFY, ...options }));
  return { code: code.replace(STAND_IN, '#'), map };
}
