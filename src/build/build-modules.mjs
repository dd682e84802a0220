// Compiles each source file on its own into a module and type declarations, at the same relative path under dist.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { isolatedDeclarationSync } from 'rolldown/experimental';
import { parseSync, transformSync } from 'rolldown/utils';

const RELATIVE_IMPORT = /(from |import\(?\s*)["'](\.[^"']*)\.[jt]s["']/g;
const DATA_IMPORT = /from ["'](\.[^"']*\.json)["']/g;

/** Compiles the given files and everything that they import, and copies the data files that they import. */
export function buildModules(root, files) {
  withImports(files, (file) => {
    const to = path.join(root, 'dist', file.replace(/ts$/, 'js'));
    const { code, map } = checked(
      transformSync(file, withoutComments(file, readFileSync(path.join(root, file), 'utf8')), {
        target: 'es2023',
        tsconfig: false,
        sourcemap: true,
        typescript: { onlyRemoveTypeImports: true, rewriteImportExtensions: 'rewrite' },
      }),
    );
    for (const [, name] of code.matchAll(DATA_IMPORT)) {
      const data = path.join(path.dirname(file), name);
      write(path.join(root, 'dist', data), readFileSync(path.join(root, data)));
    }
    const sources = [path.relative(path.dirname(to), path.join(root, file))];
    write(to, `${code}//# sourceMappingURL=${path.basename(to)}.map\n`);
    write(`${to}.map`, JSON.stringify({ ...map, sources, sourcesContent: undefined }));
    return code;
  });
}

/**
 * Removes the comments, which are a sixth of the compiled code. Line numbers stay the same, and so do inline comments,
 * which can be annotations for the bundler.
 */
function withoutComments(file, source) {
  let code = '';
  let copied = 0;
  for (const { type, value, start, end } of parseSync(file, source).comments) {
    if (type === 'Block' ? !value.startsWith('*') : source.startsWith('#!', start)) continue;
    code += source.slice(copied, start) + value.replace(/[^\n]+/g, '');
    copied = end;
  }
  return code + source.slice(copied);
}

/** Emits type declarations for `entry` and the files that they refer to, for both `import` and `require`. */
export function buildTypes(root, entry) {
  withImports([entry], (file) => {
    const source = readFileSync(path.join(root, file), 'utf8');
    const { code } = checked(isolatedDeclarationSync(file, source));
    for (const kind of ['', 'c']) {
      const to = path.join(root, 'dist', file.replace(/ts$/, `d.${kind}ts`));
      write(to, code.replace(RELATIVE_IMPORT, `$1"$2.${kind}js"`));
    }
    return code;
  });
}

export function write(file, text) {
  mkdirSync(path.dirname(file), { recursive: true });
  writeFileSync(file, text);
}

/**
 * Calls `make` once for each file that is reachable from `files`. `make` returns the code whose imports are followed.
 */
function withImports(files, make) {
  const all = new Set(files.map((file) => path.normalize(file)));
  for (const file of all) {
    const code = make(file).replace(/^\s*(\*|\/\/).*$/gm, '');
    for (const [, , name] of code.matchAll(RELATIVE_IMPORT)) {
      all.add(path.join(path.dirname(file), `${name}.ts`));
    }
  }
}

export function checked(result) {
  if (result.errors.length === 0) return result;
  throw new Error(result.errors.map((error) => error.codeframe ?? error.message).join('\n'));
}
