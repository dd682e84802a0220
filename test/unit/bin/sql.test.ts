/** Runs scripts through `quorate sql` against a server in this process. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { Readable } from 'node:stream';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { WireClient } from '../../../src/app/client/wire-client.ts';
import { describeError } from '../../../src/app/terminal/error-report.ts';
import { ScriptReader, textBytes } from '../../../src/bin/commands/sql/script-reader.ts';
import { ScriptRunner } from '../../../src/bin/commands/sql/script-runner.ts';
import { StatementSplitter } from '../../../src/app/client/statement-splitter.ts';
import type { Printed } from '../../support/command-line.ts';
import { quorate } from '../../support/command-line.ts';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';

const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-sql-'));
const file = path.join(dir, 'a.sql');
let server: LocalServer;

beforeAll(async () => {
  server = await startLocalServer();
});

afterAll(async () => {
  await server.close();
  fs.rmSync(dir, { recursive: true });
});

async function sql(...args: string[]): Promise<Printed> {
  const printed = await quorate('sql', '--url', `127.0.0.1:${server.port}`, ...args);
  return { ...printed, stderr: printed.stderr.replaceAll(file, 'a.sql') };
}

function script(text: string | Buffer, ...args: string[]): Promise<Printed> {
  fs.writeFileSync(file, text);
  return sql('-qAt', ...args, '-f', file);
}

it.each([
  ['a; b;\n-- c;\n\nd', 'a;', 'b;', 'd'],
  ['a -- ;\n; /* x /* ; */\n; */ b; /* c */', 'a -- ;\n;', '/* x /* ; */\n; */ b;'],
  [String.raw`'a;''\'; E'\';''\';'; ";";`, String.raw`'a;''\';`, String.raw`E'\';''\';';`, '";";'],
  [
    String.raw`date'\'; a$$; $1; $a$;$A$;$$;$a$;`,
    String.raw`date'\';`,
    'a$$;',
    '$1;',
    '$a$;$A$;$$;$a$;',
  ],
  ['(a; b)); c;', '(a; b));', 'c;'],
  ['BEGIN; a; END;', 'BEGIN;', 'a;', 'END;'],
  [
    'create or replace function f(begin int) begin atomic\nselect case when a then b end; c; end; d;',
    'create or replace function f(begin int) begin atomic\nselect case when a then b end; c; end;',
    'd;',
  ],
  ["a; \\dt x;\n'\\b", 'a;', '\\dt x;', "'\\b"],
])('splits %j', (text, ...expected) => {
  const splitter = new StatementSplitter();
  const items = text.split(/(?<=\n)/).flatMap((line, i) => [...splitter.push(line, i + 1)]);
  expect([...items, ...splitter.finish()].map((item) => item.text)).toEqual(expected);
});

it.each<[string, (text: string) => Buffer]>([
  ['UTF-8 with a mark', (text) => Buffer.from(`\ufeff${text}`)],
  ['UTF-16LE', (text) => Buffer.from(`\ufeff${text}`, 'utf16le')],
  ['UTF-16BE', (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16()],
  ['UTF-16LE without a mark', (text) => Buffer.from(text, 'utf16le')],
])('reads %s that arrives byte by byte', async (_name, encode) => {
  const chunks = Array.from(encode('ab ä😀\r\nc'), (byte) => Buffer.of(byte));
  const reader = new ScriptReader(textBytes(Readable.from(chunks)));
  const lines = [await reader.line(), await reader.line(), await reader.line()];
  expect(lines).toEqual([Buffer.from('ab ä😀\r\n').toString('latin1'), 'c', undefined]);
});

it('does not show the line of a statement with a password', () => {
  expect(describeError({ message: 'm', position: '1' }, "ALTR ROLE a PASSWORD 'secret'")).toBe(
    'ERROR:  m',
  );
});

it.each([
  ['a\r\n\tb ^c\r\nd', 'LINE 2:  b c', 11],
  ['日本😀e\u0301 ^x', 'LINE 1: 日本😀e\u0301 x', 16],
  ['\x1b^x', 'LINE 1: \\u001bx', 14],
  ['a ^', 'LINE 1: a ', 10],
  [`a^${'b'.repeat(999)}`, `LINE 1: a${'b'.repeat(59)}...`, 9],
  [`${'a'.repeat(999)}^${'b'.repeat(999)}`, `LINE 1: ...${'a'.repeat(50)}${'b'.repeat(10)}...`, 61],
])('puts the caret under the error, case %#', (marked, line, column) => {
  const position = String(Array.from(marked).indexOf('^') + 1);
  const [, ...lines] = describeError({ message: 'm', position }, marked.replace('^', '')).split(
    '\n',
  );
  expect(lines).toEqual([line, `${' '.repeat(column)}^`]);
});

it('runs -c and -f in order, and prints tables as earlier releases did', async () => {
  fs.writeFileSync(file, 'INSERT INTO o VALUES (10)');
  const args = ['-c', 'CREATE TABLE o (n int)', '-f', file, '-c', "SELECT n, '日' AS x FROM o"];
  const stdout = 'CREATE TABLE\nINSERT 0 1\n n  | x  \n----+----\n 10 | 日 \n(1 row)\n';
  expect(await sql(...args)).toEqual({ code: 0, stdout, stderr: '' });
  const missing = await sql('-c', 'DROP TABLE o', '-f', `${file}x`);
  expect(missing).toEqual({
    code: 1,
    stdout: '',
    stderr: 'quorate: cannot read a.sqlx: the file does not exist\n',
  });
});

it('names the line of an error, and continues unless told to stop', async () => {
  const text = 'CREATE TABLE IF NOT EXISTS e ();\n\nSELECT 1,\n  nope;\nSELECT 2';
  const stderr =
    'quorate:a.sql:4: ERROR:  column "nope" does not exist (42703)\nLINE 2:   nope;\n          ^\n';
  expect(await script(text, '-1')).toEqual({ code: 3, stdout: '', stderr });
  expect(await script(text)).toEqual({ code: 1, stdout: '2\n', stderr });
  const stopped = await script(text, '-v', 'ON_ERROR_STOP=1');
  expect(stopped).toMatchObject({ code: 3, stdout: '' });
  expect(stopped.stderr).toMatch(/^quorate:a.sql:1: NOTICE: {2}relation "e" already exists/);
});

it('loads COPY data from the script, and never runs it as SQL', async () => {
  const { stdout, stderr } = await script(
    [
      '\\restrict key',
      'CREATE TABLE c (n int, t text);',
      "COPY public.c (n, t) FROM stdin;\n1\tit's;\n2\t\\N\n\\.",
      `COPY c FROM stdin;\nx\ty\n${'3\tSELECT 3;\n'.repeat(9000)}\\.`,
      'COPY missing FROM stdin;\nSELECT 4;\n\\.',
      'COPY c TO stdout;',
    ]
      .join('\n')
      .replaceAll('\n', '\r\n'),
  );
  expect(stdout).toBe("1\tit's;\n2\t\\N\n");
  expect(stderr.match(/^quorate:.*ERROR|^CONTEXT: {2}COPY c/gm)).toEqual([
    'quorate:a.sql:7: ERROR',
    'CONTEXT:  COPY c',
    'quorate:a.sql:9010: ERROR',
  ]);
});

it('stops at a backslash command, and prints the psql command without the password', async () => {
  const url = `postgres://quorate@127.0.0.1:${server.port}/quorate`;
  const inFile = await script('SELECT 1;\n\\connect other\nSELECT 2;');
  expect(inFile).toMatchObject({ code: 1, stdout: '1\n' });
  expect(inFile.stderr).toMatch(/^quorate:a.sql:2: \\connect is a command of psql/);
  // A path of Windows is quoted for its backslashes.
  const name = path.sep === '/' ? 'a.sql' : "'a.sql'";
  expect(inFile.stderr).toContain(`\n  psql ${url} -f ${name}\n`);
  const { stderr } = await sql('password=secret sslmode=disable', '-c', '\\df');
  expect(stderr).toContain(`\n  psql '${url}?sslmode=disable' -c '\\df'\n`);
});

it.each([
  ["SELECT '\xe4'", /^quorate:a.sql:1: ERROR.*\nHINT: {2}The script is not in UTF-8/],
  ["SET client_encoding = 'LATIN1'; SELECT 1 / (ascii('\xe4') - 228)", /division by zero/],
  ['PGDMP\x01', /load it with pg_restore/],
  ['SELECT 1;\nSELECT \0', /a.sql:2: the line contains a zero byte/],
  ["SELECT 1;\nSELECT 'open;\nSELECT 2;", /a.sql:2: ERROR: {2}unterminated quoted string/],
])('explains the script %j', async (text, message) => {
  expect(await script(Buffer.from(text, 'latin1'))).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(message),
  });
});

it('lists the ranges of only those tables that the role owns', async () => {
  const { stdout, stderr } = await script(`
    CREATE ROLE ann; CREATE TABLE mine (id int PRIMARY KEY); CREATE TABLE theirs (id int PRIMARY KEY);
    ALTER TABLE mine OWNER TO ann; GRANT SELECT ON theirs TO ann;
    ALTER TABLE mine SPLIT AT VALUES (5); ALTER TABLE theirs SPLIT AT VALUES (77);
    SET ROLE ann; SHOW RANGES BY TABLE; SHOW CLUSTER STATUS`);
  expect(stdout).toMatch(/^postgres\|mine\|\d+\|\|\(5\)\npostgres\|mine\|\d+\|\(5\)\|\n$/);
  expect(stderr).toContain('must be superuser or have privileges of pg_monitor');
});

it.each<[string, RegExp]>([
  ['help\nSELECT 1;\nexit\nSELECT 2;', /^You are using [^]*"\.\n1\n$/],
  ['HELP ;\n\\?\nQuit;\nSELECT 2;', /^(You are using [^]*"\.\n){2}$/],
  ['SELECT 1 AS\nexit\n;\nSELECT\n\\q\nSELECT 2;', /^Use \\q to quit\.\n1\n$/],
  ['SELECT 1 AS\nhelp;', /^Use \\\? for help.*\n1\n$/],
  ['SELECT\n\\dn public\n1;', /^public\|\w+\n1\n$/],
  ["SELECT length('\nquit\n\\q\n');", /^(Use Ctrl-D to quit\.\n){2}9\n$/],
])('at the prompt, answers %j as psql does', async (typed, expected) => {
  const address = { host: '127.0.0.1', port: server.port };
  const client = await WireClient.connect({ ...address, user: 'postgres', database: 'postgres' });
  onTestFinished(() => client.close());
  const format = { isUnaligned: true, omitsHeader: true, omitsTags: true };
  const runner = new ScriptRunner(client, { format, stopsOnError: false, psql: () => '' });
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const reader = new ScriptReader(Readable.from([Buffer.from(`${typed}\n`)]));
  await runner.runScript({ reader, isInteractive: true });
  expect(write.mock.calls.join('')).toMatch(expected);
  expect(runner.hasFailed).toBe(false);
});
