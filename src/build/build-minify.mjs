// Reduces the size of the shipped code. No statement is rewritten, and functions and classes keep their names for
// stack traces and profiles.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { minifySync } from 'rolldown/utils';
import { checked } from './build-modules.mjs';

/** Options that remove whitespace and shorten the names of local variables. */
export const MINIFY = { compress: false, mangle: { toplevel: false, keepNames: true } };

/** A script keeps its lines, because Node.js prints the whole line of an uncaught error. */
export function minifiedScript(file, code) {
  const codegen = { removeWhitespace: false, asciiOnly: true };
  return checked(minifySync(file, code, { ...MINIFY, codegen })).code;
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
  const options = { ...MINIFY, module: true, sourcemap: true, inputMap };
  const { code, map } = checked(minifySync(file, readFileSync(file, 'utf8'), options));
  writeFileSync(file, `${code}\n//# sourceMappingURL=${path.basename(file)}.map\n`);
  writeFileSync(`${file}.map`, JSON.stringify({ ...map, sourcesContent: undefined }));
}
