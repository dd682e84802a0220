/** Checks how the product declares and reads its thresholds (base/thresholds.ts). */
import { type ESTree, Visitor } from 'rolldown/utils';
import { expect, it } from 'vitest';
import {
  SOURCE_FILES,
  nameOf,
  parseSource,
  readSource,
} from '../docs/generated/source-constants.ts';

interface Uses {
  /** Each call of `threshold`, with its name and the module's constant or field that it initializes. */
  readonly thresholds: { readonly name: string; readonly constant: string | undefined }[];
  /** The name `X` of each expression `X.value` that is evaluated while the module loads. */
  readonly earlyReads: string[];
}

function usesIn(text: string): Uses {
  const uses: Uses = { thresholds: [], earlyReads: [] };
  const constants = new Map<ESTree.Node | null, string | undefined>();
  /** The number of enclosing functions and instance fields. Their code runs after the module has loaded. */
  let depth = 0;
  const enter = (): number => depth++;
  const exit = (): number => depth--;
  new Visitor({
    FunctionDeclaration: enter,
    'FunctionDeclaration:exit': exit,
    FunctionExpression: enter,
    'FunctionExpression:exit': exit,
    ArrowFunctionExpression: enter,
    'ArrowFunctionExpression:exit': exit,
    PropertyDefinition: (node) => (node.static ? undefined : enter()),
    'PropertyDefinition:exit': (node) => (node.static ? undefined : exit()),
    VariableDeclarator: ({ id, init }) => constants.set(init, nameOf(id)),
    Property: ({ key, value }) => constants.set(value, nameOf(key)),
    CallExpression(node) {
      const [name] = node.arguments;
      if (nameOf(node.callee) !== 'threshold' || name?.type !== 'Literal') return;
      const constant = depth === 0 ? constants.get(node) : undefined;
      uses.thresholds.push({ name: String(name.value), constant });
    },
    MemberExpression({ object, property }) {
      if (depth > 0 || nameOf(property) !== 'value') return;
      const name = nameOf(object.type === 'MemberExpression' ? object.property : object);
      if (name !== undefined) uses.earlyReads.push(name);
    },
  }).visit(parseSource(text));
  return uses;
}

const files = SOURCE_FILES.map((file) => ({ file, ...usesIn(readSource(file)) }));

it('a threshold is declared once, under the names of its file and its constant', () => {
  const names = files.flatMap(({ file, thresholds }) =>
    thresholds.map(({ name, constant }) => {
      // A folder may precede the name of the file, if another file has the same.
      const [place = '', suffix] = name.split('.');
      expect.soft(`/${file}`.endsWith(`/${place}.ts`), `${name} in ${file}`).toBe(true);
      expect.soft(suffix, file).toBe(constant);
      return name;
    }),
  );
  expect(names).toContain('write-merge.CUTS_MAX');
  expect(names.filter((name, i) => names.indexOf(name) !== i)).toEqual([]);
});

it('no module copies a threshold while it loads', () => {
  const constants = new Set(
    files.flatMap(({ thresholds }) => thresholds.map(({ constant }) => constant)),
  );
  const copies = files.flatMap(({ file, earlyReads }) =>
    earlyReads.filter((name) => constants.has(name)).map((name) => `${file} ${name}`),
  );
  expect(copies).toEqual([]);
});

it('tells a read while the module loads from a later one', () => {
  const { earlyReads } = usesIn(`
    const f = () => A.value;
    class Cache { size = B.value; static size = C.value; get() { return D.value; } }
    const cache = new Cache(E.value, SIZES.F.value);`);
  expect(earlyReads).toEqual(['C', 'E', 'F']);
});
