/** Checks which frames are translated, and when a process loads its source maps. `package.test.ts` has the real maps. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import {
  SECTION_LINES,
  SourceLines,
  sectionKey,
  traceTranslator,
} from '../../../src/app/host/source-lines.ts';

/** In the section's first line, columns 1 to 10 come from line 1, and the others from line 3. Later lines have no source. */
const MAP = JSON.stringify({ version: 3, sources: ['sql/a.ts'], names: [], mappings: 'AAAA,UAEA' });
const LINE = SECTION_LINES + 1;
const FRAME = `at f (/opt/dist/a.cjs:${LINE}:1)`;
let file = '';

beforeEach(() => {
  file = path.join(fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-maps-')), 'maps');
  fs.writeFileSync(file, `${sectionKey('a.cjs', LINE - 1)}${MAP}\n`);
});

afterEach(() => {
  vi.restoreAllMocks();
  fs.rmSync(path.dirname(file), { recursive: true });
});

it.each([
  [`    at f (/opt/dist/a.cjs:${LINE}:10)`, '    at f (sql/a.ts:1)'],
  [`    at new A (/opt/dist/a.cjs:${LINE}:11) {`, '    at new A (sql/a.ts:3) {'],
  [`at async file:///dist/my%20app/dist/a.cjs:${LINE}:1\r`, 'at async sql/a.ts:1\r'],
  [`at f (C:\\Program Files (x86)\\dist\\a.cjs:${LINE}:1)`, 'at f (sql/a.ts:1)'],
  [`at C:\\Program Files (x86)\\node\\dist\\a.cjs:${LINE}:1`, 'at sql/a.ts:1'],
  [`Jan 04 host quorate[7]:     ${FRAME}`, 'Jan 04 host quorate[7]:     at f (sql/a.ts:1)'],
])('translates %j, also in JSON', (frame, translated) => {
  const lines = new SourceLines(file);
  expect(lines.translate(frame)).toBe(translated);
  const logged = (text: string): string =>
    JSON.stringify({
      error: `failed at once\n    ${text.replace(/^Jan.*: /, '')}\n    at g (node:fs:1:2)`,
      msg: 'm',
    });
  expect(lines.translate(logged(frame))).toBe(logged(translated));
});

it.each([
  `at f (/opt/dist/b.cjs:${LINE}:1)`,
  `at f (/opt/lib/a.cjs:${LINE}:1)`,
  `at f (/opt/dist/a.cjs:${LINE + 1}:1)`,
  'at f (/opt/dist/a.cjs:99999999999999999999:1)',
  `/opt/dist/a.cjs:${LINE}:1`,
])('leaves %j as it is', (text) => {
  expect(new SourceLines(file).translate(text)).toBe(text);
});

it('keeps the text before a frame, even if it has the word "at"', () => {
  const logged = (frame: string): string =>
    JSON.stringify({ msg: 'stopped at noon (again)', line: `    ${frame}` });
  expect(new SourceLines(file).translate(logged(FRAME))).toBe(logged('at f (sql/a.ts:1)'));
});

it.each(['', 'f ', 'A.b '])(
  'translates the frames that Vitest prints, with the name %j',
  (name) => {
    const frame = ` ❯ ${name}node_modules/quorate/dist/a.cjs:${LINE}:1`;
    expect(new SourceLines(file).translate(frame)).toBe(` ❯ ${name}sql/a.ts:1`);
  },
);

it('translates a colored frame, and keeps the colors of other lines', () => {
  const dim = (text: string): string => `\x1b[2m${text}\x1b[22m`;
  const text = `${dim('Error')}\n ${dim('❯')} f dist/a.cjs:${dim(`${LINE}:1`)}`;
  expect(new SourceLines(file).translate(text)).toBe(`${dim('Error')}\n ❯ f sql/a.ts:1`);
});

it('reads the maps only for a text with a trace, and only once', () => {
  const read = vi.spyOn(fs, 'readFileSync');
  const readCount = (): number => read.mock.calls.filter(([name]) => name === file).length;
  const translate = traceTranslator(file);
  expect(translate('connection refused at once')).toBe('connection refused at once');
  expect(readCount()).toBe(0);
  for (let i = 0; i < 2; i++) expect(translate(`    ${FRAME}`)).toBe('    at f (sql/a.ts:1)');
  expect(readCount()).toBe(1);
});

it.each([
  ['removed', () => fs.rmSync(file)],
  [
    'replaced by those of another build',
    () => {
      fs.copyFileSync(file, `${file}.new`);
      fs.renameSync(`${file}.new`, file);
    },
  ],
  [
    'unreadable',
    () =>
      vi.spyOn(fs, 'readFileSync').mockImplementationOnce(() => {
        throw new Error('EMFILE');
      }),
  ],
])('keeps the built positions if the maps are %s', (_, change) => {
  const translate = traceTranslator(file);
  change();
  expect(translate(`    ${FRAME}`)).toBe(`    ${FRAME}`);
});
