// Reduces the size of the shipped code. No statement is rewritten, and functions, classes and members keep their
// names for stack traces and profiles.
import { existsSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { minifySync } from 'rolldown/utils';
import { checked } from './build-modules.mjs';
import { readMapped, replaced, writeMapped } from './build-source-maps.mjs';

/** Options that remove whitespace and shorten the names of local variables. */
export const MINIFY = { compress: false, mangle: { toplevel: false, keepNames: true } };

const STAND_IN = /\uA66E|\\uA66E/gi;

/** A script keeps its lines, because Node.js prints the whole line of an uncaught error. */
export function minifiedScript(file, mapped) {
  const codegen = { removeWhitespace: false, asciiOnly: true };
  return minified(file, mapped, { codegen });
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
  const { code, map } = minified(file, readMapped(file), { module: true });
  writeMapped(file, { code: `${code}\n//# sourceMappingURL=${path.basename(file)}.map\n`, map });
}

/** The minifier always renames private members, so their `#` is a letter while it runs. */
function minified(file, { code: source, map: inputMap }, options) {
  if (source.search(STAND_IN) !== -1)
    throw new Error(`${file} contains U+A66E, which the build reserves`);
  const disguised = source.replace(/#(?=[a-z_])/gi, '\uA66E');
  const all = { ...MINIFY, ...options, sourcemap: true, inputMap };
  return replaced(checked(minifySync(file, disguised, all)), STAND_IN, () => '#');
}
