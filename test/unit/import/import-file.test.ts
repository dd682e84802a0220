/**
 * Tests imports over the wire protocol: new and existing tables, values that are rejected before anything is written,
 * and interrupted imports.
 */
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { WireClient } from '../../../src/app/client/wire-client.ts';
import type { ImportOptions, ImportEnvironment } from '../../../src/app/import/import-file.ts';
import { importFile } from '../../../src/app/import/import-file.ts';
import { ImportRecord } from '../../../src/app/import/load/import-record.ts';
import { ProgressLine } from '../../../src/app/terminal/progress-line.ts';
import { sampleFile } from '../../support/import-samples.ts';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';

let server: LocalServer;
let client: WireClient;
let printed = '';

const connect = (): Promise<WireClient> =>
  WireClient.connect({
    host: '127.0.0.1',
    port: server.port,
    user: 'quorate',
    database: 'quorate',
  });

beforeAll(async () => {
  server = await startLocalServer();
  client = await connect();
});

afterAll(async () => {
  client.close();
  await server.close();
});

beforeEach(() => void (printed = ''));

const DEFAULTS = { isDryRun: false, skipsUnknown: false, restarts: false };

class SilentProgress extends ProgressLine {
  constructor() {
    super({ write: () => true });
  }
}

/** A progress line that aborts the import once the given number of rows is written. */
class Break extends SilentProgress {
  readonly #rowCount: number;

  constructor(rowCount: number) {
    super();
    this.#rowCount = rowCount;
  }

  override show(what: string, count: number): void {
    if (what === 'writing' && count >= this.#rowCount) throw new Error('broken off');
  }
}

async function load(
  file: string,
  options: Partial<ImportOptions> = {},
  { progress = new SilentProgress(), connect: open = connect }: Partial<ImportEnvironment> = {},
): Promise<string> {
  printed = '';
  const print = (text: string): void => void (printed += text);
  await importFile(file, { ...DEFAULTS, ...options }, { connect: open, print, progress });
  return printed;
}

async function rowsOf(query: string): Promise<readonly (readonly (string | null)[])[]> {
  return (await client.query(query)).at(-1)?.rows ?? [];
}

const NO_RECORDS = [[null]];
const records = (): ReturnType<typeof rowsOf> => rowsOf(`SELECT to_regclass('quorate_imports')`);

it('removes its progress table in a database with a replication slot', async () => {
  await rowsOf("SELECT pg_create_logical_replication_slot('s', 'test_decoding')");
  try {
    expect(await load(sampleFile('decoded.csv', 'id,name\n1,a\n'))).toContain('Done: 1 row');
    expect(await records()).toEqual(NO_RECORDS);
  } finally {
    await rowsOf("SELECT pg_drop_replication_slot('s')");
  }
});

it('creates a table named after the file, and previews it in a dry run', async () => {
  const file = sampleFile(
    'Sales 2024.csv',
    'id,Unit Price,"say ""hi"""\n1,2.5,a\tb\\\n2,,"x\ny"\n',
  );
  expect(await load(file, { isDryRun: true })).toBe(
    [
      'Sales 2024.csv: utf-8, separated by comma, header in line 1',
      '  warning: line 3 is imported, but spans several lines',
      '2 rows into the new table public."Sales 2024":',
      '  id          bigint   "1"',
      '  Unit Price  numeric  "2.5"',
      '  say "hi"    text     "a\\tb\\"',
      '',
    ].join('\n'),
  );
  expect(await rowsOf(`SELECT to_regclass('"Sales 2024"')`)).toEqual([[null]]);

  expect(await load(file)).toContain('Done: 2 rows in public."Sales 2024".\n');
  expect(await rowsOf('SELECT id, "Unit Price", "say ""hi""" FROM "Sales 2024"')).toEqual([
    ['1', '2.5', 'a\tb\\'],
    ['2', null, 'x\ny'],
  ]);
  expect(await records()).toEqual(NO_RECORDS);
});

it('matches the columns of an existing table by name, ignoring order and formatting', async () => {
  await client.query(
    `CREATE SCHEMA shop; CREATE TABLE shop.items
       (id serial PRIMARY KEY, unit_price numeric(6, 2), sold date, name varchar(5), is_new boolean)`,
  );
  const text = 'Sold;Name;Unit Price;Is new;Remarks\n31.01.2024;007;1.234,5;ja;x\n;"";;nein;\n';
  expect(await load(sampleFile('items.csv', text), { into: 'shop.items' })).toContain(
    '  skipped columns that are not in the table: "Remarks"\n  table columns that are not in the file: "id"\n',
  );
  expect(await rowsOf('SELECT * FROM shop.items ORDER BY id')).toEqual([
    ['1', '1234.50', '2024-01-31', '007', 't'],
    ['2', null, null, '', 'f'],
  ]);
});

it('reads a trailing minus as a sign only in a numeric column, and says so', async () => {
  await client.query('CREATE TABLE marks (balance int, grade text)');
  const report = await load(sampleFile('marks.csv', 'balance,grade\n1,1\n2-,2-\n'));
  expect(report.match(/.*read as negative/g)).toEqual([
    expect.stringMatching(/balance .*values like "2-" in line 3/),
  ]);
  expect(await rowsOf('SELECT * FROM marks ORDER BY 1')).toEqual([
    ['-2', '2-'],
    ['1', '1'],
  ]);
});

it.each([
  [
    'a real',
    'a\n$1\n€2\n',
    'line 3, column "a", value "€2": the column mixes currencies: other amounts are in $',
  ],
  [
    'a integer',
    'a\n1\n2.5\n',
    'line 3, column "a", value "2.5": the column accepts only integers (integer)',
  ],
  [
    'a smallint',
    'a\n40000\n',
    'line 2, column "a", value "40000": the number is too large for smallint',
  ],
  [
    'a numeric(4, 2)',
    'a\n100\n',
    'line 2, column "a", value "100": the number is too large for numeric(4,2)',
  ],
  [
    'a numeric',
    'a\n1\nabout 2\n',
    'line 3, column "a", value "about 2": the value is not a number',
  ],
  [
    'a numeric',
    'a;b\n1.5;\n2,5;\n3.5;\n',
    'line 3, column "a", value "2,5": the value is not a number with the column\'s decimal mark "."',
  ],
  [
    'a varchar(3)',
    'a\nlong\n',
    'line 2, column "a", value "long": the value is longer than the column\'s limit of 3 characters',
  ],
  [
    'a date',
    'a\n2024-01-31\n45322\n',
    'line 3, column "a", value "45322": the value is not a valid date; a spreadsheet may have saved it as a number',
  ],
  ['a date', 'a\n2024-01-31 10:00\n', 'the column accepts only dates without a time of day'],
  ['a date', 'a\n01/02/2024\n', 'could start with the day or the month'],
  [
    'a timestamp',
    'a\n2024-01-31T10:00+02:00\n',
    'the column cannot store a time zone; change its type to timestamptz',
  ],
  ['a boolean', 'a\nmaybe\n', 'the value is not a boolean'],
  ['a uuid', 'a\nx\n', 'line 2, column "a": invalid input syntax for type uuid: "x"'],
  ['a int, b int NOT NULL', 'a\n1\n', 'the file has no column "b", which public.wrong requires'],
  [
    'a int, price int',
    'a,prise\n1,2\n',
    'the file has no column "price", and public.wrong has no column "prise"',
  ],
])('fails before writing anything: %s', async (columns, text, message) => {
  await client.query(`DROP TABLE IF EXISTS wrong; CREATE TABLE wrong (${columns})`);
  await expect(load(sampleFile('wrong.csv', text))).rejects.toThrow(message);
  expect(await rowsOf('SELECT count(*) FROM wrong')).toEqual([['0']]);
  expect(await records()).toEqual(NO_RECORDS);
});

const MANY = 45_000;
const numbered = (from: number, to: number): string =>
  Array.from({ length: to - from }, (_, i) => `${from + i},text\n`).join('');

it('resumes an interrupted import without duplicate or missing rows', async () => {
  const file = sampleFile('many.csv', `n,t\n${numbered(0, MANY)}`);
  await expect(load(file, {}, { progress: new Break(20_000) })).rejects.toThrow('broken off');
  expect(printed).toContain(
    'The import stopped after writing 20000 rows. Run the same command again to resume.',
  );
  expect(await rowsOf('SELECT count(*) FROM many')).toEqual([['20000']]);

  // Rows after the interruption may be edited before resuming, but the rows already imported must not change.
  sampleFile('many.csv', `n,t\n${numbered(1, MANY)}`);
  await expect(load(file)).rejects.toThrow(
    'wrote 20000 rows, but this file starts with different rows',
  );
  sampleFile('many.csv', `n,t\n${numbered(0, MANY)}`);
  expect(await load(file)).toContain('Resuming an interrupted import after 20000 rows.');
  expect(await rowsOf('SELECT count(*), count(DISTINCT n), max(n) FROM many')).toEqual([
    [String(MANY), String(MANY), String(MANY - 1)],
  ]);
  expect(await records()).toEqual(NO_RECORDS);
});

it('does not write a batch twice when its commit acknowledgment is lost', async () => {
  const losing = async (): Promise<WireClient> => {
    const own = await connect();
    const copyIn = own.copyIn.bind(own);
    own.copyIn = async (text, data) => {
      await copyIn(text, data);
      own.destroy();
      return own.query('SELECT 1');
    };
    return own;
  };
  const connections = [losing, connect];
  const next = (): Promise<WireClient> => (connections.shift() ?? connect)();
  await load(sampleFile('lost.csv', 'n\n1\n2\n'), {}, { connect: next });
  expect(connections).toEqual([]);
  expect(await rowsOf('SELECT n FROM lost')).toEqual([['1'], ['2']]);
});

it('does not import a file twice when interrupted after its last batch', async () => {
  const file = sampleFile('once.csv', 'n\n1\n2\n');
  await expect(load(file, {}, { progress: new Break(2) })).rejects.toThrow('broken off');
  expect(await load(file)).toContain('Done: 2 rows');
  expect(await rowsOf('SELECT count(*) FROM once')).toEqual([['2']]);
  await load(file);
  expect(await rowsOf('SELECT count(*) FROM once')).toEqual([['4']]);
});

it('starts over with --restart', async () => {
  const file = sampleFile('anew.csv', 'n\n1\n2\n');
  await expect(load(file, {}, { progress: new Break(2) })).rejects.toThrow('broken off');
  sampleFile('anew.csv', 'n\n3\n');
  await expect(load(file)).rejects.toThrow('use --restart');
  await load(file, { restarts: true });
  expect(await rowsOf('SELECT n FROM anew')).toEqual([['1'], ['2'], ['3']]);
});

it('renames a column named like a system column, and matches it on the next import', async () => {
  const file = sampleFile('boxes.csv', 'xmin,xmax\n1,2\n');
  expect(await load(file)).toContain('xmin is the name of a system column');
  await load(file);
  expect(await rowsOf('SELECT sum(xmin_), sum(xmax_) FROM boxes')).toEqual([['2', '4']]);
});

it('stores numbers with all their digits', async () => {
  await load(sampleFile('exact.csv', 'n\n18014398509481985\nNaN\n1.5e3\n'));
  expect(await rowsOf('SELECT n FROM exact ORDER BY n')).toEqual([
    ['1500'],
    ['18014398509481985'],
    ['NaN'],
  ]);
});

it('tolerates another import dropping the progress table', async () => {
  const record = new ImportRecord({ name: 'absent' }, 'absent.csv');
  expect(await record.read(client)).toBeUndefined();
  await record.forget(client);
  expect(await records()).toEqual(NO_RECORDS);
});

it.each([
  ['numeric(8,2)', '1.2500', '0.0042', 'rounded to 2 decimal places'],
  ['numeric(8)', '1.5e1', '15e-1', 'rounded to 0 decimal places'],
  ['numeric(4,-2)', '1200', '1250', 'rounded to a multiple of 100'],
  ['numeric(2,4)', '0.0042', '0.00425', 'rounded to 4 decimal places'],
  ['numeric(8,1)[]', '{1.5,2}', '{1.5,2.25}', 'rounded to 1 decimal place'],
  ['price', '1.25', '1.2555', 'rounded to 2 decimal places'],
  ['price[]', '{1.25}', '{1.2555}', 'rounded to 2 decimal places'],
  ['money', '$1.25', '$1.2555', 'rounded to 2 decimal places'],
  ['real', '0.1', '16777217', 'rounded to about 7 significant digits'],
  ['float8', '0.10000000000000001', '9007199254740993', 'rounded to about 16 significant digits'],
  [
    'timestamp(0)',
    '2024-01-31 10:00:00.000',
    '2024-01-31 10:00:00.5',
    'rounded to 0 decimal places of a second',
  ],
  ['time', '10:00:00.123456', '10:00:00.1234567', 'rounded to 6 decimal places of a second'],
  ['interval(1)', '1.25 hours', '1.25 seconds', 'rounded to 1 decimal place of a second'],
  ['"char"', 'a', 'ab', 'cut after byte 1'],
])('warns about values that %s cannot store exactly', async (type, exact, inexact, effect) => {
  await client.query(`DROP SCHEMA IF EXISTS exact CASCADE; CREATE SCHEMA exact; SET LOCAL search_path = exact;
    CREATE DOMAIN cents numeric(8,2); CREATE DOMAIN price cents; CREATE TABLE t (id int, v ${type})`);
  const file = sampleFile('t.csv', `id;v\n1;${exact}\n2;${inexact}\n3;${inexact}\n4;\n`);
  expect(await load(file, { into: 'exact.t', isDryRun: true })).toContain(
    `warning: line 3, column "v": "${inexact}" is ${effect} (and 1 more value)\n`,
  );
});

it('says that an interval column drops its smaller fields', async () => {
  await client.query('CREATE TABLE stay (id int, length interval day)');
  expect(await load(sampleFile('stay.csv', 'id,length\n1,3 days 04:00\n'))).toContain(
    'to whole days',
  );
});
