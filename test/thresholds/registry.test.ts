/** Checks that every size and count in the product is a threshold (base/thresholds.ts), or has a reason not to be. */
import path from 'node:path';
import ts from 'typescript';
import { describe, expect, it } from 'vitest';
import { SOURCE_FILES, readSource } from '../docs/generated/source-constants.ts';
import { NOT_SIMULATED, REASONS, SIMULATOR, fixedNumbers } from './fixed-numbers.ts';
import { numbersIn } from './source-numbers.ts';

const files = SOURCE_FILES.filter((file) => !SIMULATOR.test(file) && !NOT_SIMULATED.test(file)).map(
  (file) => ({
    file,
    ...numbersIn(readSource(file)),
  }),
);
const suspects = new Set(
  files.flatMap(({ file, suspects: names }) => [...names].map((name) => `${file} ${name}`)),
);
const fixed = fixedNumbers();

it('every size or count is a threshold, or is listed as fixed', () => {
  const listed = new Set(fixed.map(([number]) => number));
  expect(
    [...suspects].filter((number) => !listed.has(number)),
    'declare these with threshold(), or list them in test/thresholds/fixed',
  ).toEqual([]);
});

it('every fixed number exists, and has one known reason', () => {
  const unlisted = new Set(suspects);
  const wrong = fixed.filter(
    ([number, reason]) => !unlisted.delete(number) || !(reason in REASONS),
  );
  expect(wrong).toEqual([]);
});

it('a threshold is declared once, under the names of its file and its constant', () => {
  const names = files.flatMap(({ file, thresholds }) =>
    thresholds.map(({ name, holder }) => {
      // A folder may precede the name of the file, if another file has the same.
      const [place = '', constant] = name.split('.');
      expect.soft(`/${file}`.endsWith(`/${place}.ts`), `${name} in ${file}`).toBe(true);
      expect.soft(constant, path.basename(file)).toBe(holder);
      return name;
    }),
  );
  expect(names.filter((name, i) => names.indexOf(name) !== i)).toEqual([]);
});

it('no module copies a threshold while it loads', () => {
  const holders = new Set(
    files.flatMap(({ thresholds }) => thresholds.map(({ holder }) => holder)),
  );
  const copies = files.flatMap(({ file, earlyReads }) =>
    earlyReads
      .filter((read) => holders.has(read.split('.').at(-2)))
      .map((read) => `${file} ${read}`),
  );
  expect(copies).toEqual([]);
});

it('the simulator loads no file in a folder that counts as not simulated', () => {
  const loaded = new Set(SOURCE_FILES.filter((file) => file.startsWith('src/app/sim/')));
  // The loop also visits the files that it adds. Only files in `src` can import from `src`.
  for (const file of loaded) {
    const source = ts.createSourceFile(file, readSource(file), ts.ScriptTarget.Latest);
    for (const { importClause, moduleSpecifier } of source.statements.filter(
      ts.isImportDeclaration,
    )) {
      const specifier = moduleSpecifier.getText(source).slice(1, -1);
      const imported = path.posix.join(path.posix.dirname(file), specifier);
      const isTypeOnly = importClause?.phaseModifier === ts.SyntaxKind.TypeKeyword;
      if (!isTypeOnly && /^src\/.*\.ts$/.test(imported)) loaded.add(imported);
    }
  }
  expect([...loaded].filter((file) => NOT_SIMULATED.test(file))).toEqual([]);
});

describe('the search for numbers', () => {
  it.each([
    ['const CUTS_MAX = 32;', ['CUTS_MAX']],
    ['export const PART_BYTES = 4 * KIB;', ['PART_BYTES']],
    ['const FEW = 32; const f = (n) => n < FEW;', ['FEW']],
    ['const FEW = 32; const f = (n) => Math.min(n, FEW);', ['FEW']],
    ['function f() { const ROWS = 1 << 10; }', ['ROWS']],
    ['class A { static readonly KEYS_MAX = 9; }', ['KEYS_MAX']],
    ['const SIZES = { scan: { rowsMax: 10, waitMs: 5 } } as const;', ['SIZES.scan.rowsMax']],
    ['const f = (rows) => rows.length >= 1_000;', ['1000']],
    ['const FAN_IN = 16; const f = (runs) => merge(runs, FAN_IN);', ['FAN_IN']],
    ['const FAN_IN = 16; const f = (runs) => runs.length === FAN_IN;', ['FAN_IN']],
    ['const PREFIX = 256; const f = (i) => i === PREFIX;', ['PREFIX']],
    ['const WIDE = 9; const f = (x) => (x === WIDE ? 0 : x / WIDE);', ['WIDE']],
    [
      'const f = (rows, most = 50, waitMs = 70) => new Lru(1 << 10, rows.slice(0, 20));',
      ['50', '1024', '20'],
    ],
    ['const NIL = 1, OLD = 2, NEW = 4; const f = (x) => x === NIL || x & OLD || { [NEW]: x };', []],
    ['const HALF = 1 / 2; const TEXT_OID = 25; const f = (x) => g(x * HALF, TEXT_OID);', []],
    ['const WAIT_MAX_MS = 32; const TAG = 7; const f = (rows) => rows.length > 1;', []],
    ["const CUTS_MAX = threshold('a.CUTS_MAX', 32, 0);", []],
  ])('in %s', (text, names) => {
    expect([...numbersIn(text).suspects]).toEqual(names);
  });

  it('tells a read while the module loads from a later one', () => {
    const text = 'const a = new Cache(A.value); class C { b = B.value; } const f = () => D.value;';
    expect(numbersIn(text).earlyReads).toEqual(['A.value']);
  });
});
