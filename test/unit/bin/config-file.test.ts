/** Tests the configuration file, in the forms in which editors save it. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { parseConfigFile } from '../../../src/bin/cli/config-file.ts';
import { parseCommandLine } from '../../../src/bin/cli/command-line.ts';

let file: string;

beforeEach(() => {
  file = path.join(fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-unit-')), 'quorate.conf');
});

afterEach(() => fs.rmSync(path.dirname(file), { recursive: true }));

const TEXT = `# the first host
data = /var/lib/quorate   # on its own disk

join=a:1,b:2
--sql-port = 7432
`;

it.each([
  ['as written', TEXT],
  ['from Windows', `\uFEFF${TEXT.replaceAll('\n', '\r\n')}`],
  ['without an end of line', TEXT.trimEnd()],
])('%s', (_, text) => {
  const args = ['--data=/var/lib/quorate', '--join=a:1,b:2', '--sql-port=7432'];
  expect(parseConfigFile(text, 'f').args).toEqual(args);
});

it.each([
  ['data /x', 'f, line 1: "data /x" is not NAME = VALUE, such as sql-port = 7432'],
  ['\ndata = /x\ndata = /y', 'f, line 3: data is set more than once'],
])('%j: %s', (text, message) => {
  expect(() => parseConfigFile(text, 'f')).toThrow(message);
});

it('is overridden by the command line, and errors name the file and line', () => {
  fs.writeFileSync(file, 'data = /x\nhost = a\n');
  const { flags } = parseCommandLine(['start', '--host', 'b', '--config', file]);
  expect(flags).toMatchObject({ data: '/x', host: 'b' });
  fs.writeFileSync(file, 'data = /x\nhots = a\n');
  expect(() => parseCommandLine(['start', `--config=${file}`])).toThrow(
    `${file}, line 2: unknown option --hots`,
  );
  expect(() => parseCommandLine(['start', '--config', '/nowhere'])).toThrow('cannot read /nowhere');
});

it('rejects a flag that takes no value, and says so', () => {
  fs.writeFileSync(file, 'dry-run = true\n');
  expect(() => parseCommandLine(['import', 'f.csv', '--config', file])).toThrow(
    `${file}, line 1: --dry-run takes no value, so it can be used only on the command line`,
  );
});

it.each([
  ['node --config FILE list', 'data = /x', { data: '/x' }],
  ['node --data /y list --config FILE', 'data = /x', { data: '/y' }],
  ['recover --data /y --config FILE', 'data = /x', { data: ['/x', '/y'] }],
  ['bench run bank --config FILE --repeat 2', 'repeat = 5\nseconds = 4', { repeat: 2, seconds: 4 }],
  ['bench run bank --config FILE', 'clients = 5', { clients: 5 }],
])('applies to quorate %s', (line, text, flags) => {
  fs.writeFileSync(file, text);
  const args = line.split(' ').map((arg) => (arg === 'FILE' ? file : arg));
  expect(parseCommandLine(args).flags).toMatchObject(flags);
});
