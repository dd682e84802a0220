/**
 * A Vite plugin that makes calls between modules as fast in tests as in the product. Vitest represents a module as a
 * dictionary of getters, so every use of an import costs a hash lookup and a call, and V8 cannot inline it. Once a
 * module has run, this plugin turns its getters into plain properties. `vi.spyOn` can still replace them. It
 * matters for the tests' helpers, and for the product when that is not bundled (`bundle/product-imports.ts`).
 */
import type { Plugin } from 'vitest/config';

/** V8 gives a dictionary a hidden class once it has served as a prototype in a repeated property lookup. */
const EPILOGUE = `
;((exports) => {
  for (const [name, value] of Object.entries(exports)) {
    Object.defineProperty(exports, name, { value, writable: true });
  }
  const child = Object.create(exports);
  for (let i = 0; i < 20; i++) child.missing = child.absent;
})(__vite_ssr_exports__);
`;

/** A reassigned export needs its getter. */
const MUTABLE_EXPORT = /^export (let|var) /m;

export function directExports(): Plugin {
  return {
    name: 'direct-exports',
    enforce: 'post',
    transform(code, id) {
      if (!id.endsWith('.ts') || MUTABLE_EXPORT.test(code)) return undefined;
      return { code: code + EPILOGUE, map: null };
    },
  };
}
