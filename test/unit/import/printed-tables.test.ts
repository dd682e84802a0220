/** Tests the tables that database clients print, Markdown tables, and the text format of `COPY`. */
import { expect, it } from 'vitest';
import { analyzeSample, sampleFile } from '../../support/import-samples.ts';

function read(
  text: string,
  options?: Parameters<typeof analyzeSample>[1],
): ReturnType<typeof analyzeSample> {
  return analyzeSample(sampleFile('printed.txt', text), options);
}

const PSQL = ' id | name\n----+------\n  1 | a|b+\n  2 |\n(2 rows)\n';
const FRAME = '+----+------+\n';
const MYSQL = `${FRAME}| id | name |\n${FRAME}|  1 | a|b+ |\n|  2 | NULL |\n${FRAME}`;
const MARKDOWN = '| id | name |\n|--:|:-|\n| 1 | a\\|b+ |\n| 2 | |\n';

it.each([
  ['psql', PSQL],
  ['a psql session', `db=# SELECT id, name FROM t;\n  People\n${PSQL}\nTime: 0.3 ms\ndb=# `],
  ['indented, with Windows line ends', PSQL.replace(/(.+)\n/g, '    $1\r\n')],
  ['no border', 'id name\n-- ----\n 1 a|b+\n 2 \n(2 Zeilen)\n'],
  [
    'Unicode',
    '┌────┬──────┐\n│ id │ name │\n├────┼──────┤\n│  1 │ a|b+ │\n│  2 │      │\n└────┴──────┘\n',
  ],
  ['unaligned', 'id;name\n1;a|b+\n2;\n(2 rows)\n'],
  ['mysql', `mysql> TABLE t;\n${MYSQL}2 rows in set (0.00 sec)\n`],
  ['mysql without a footer', MYSQL],
  ['sqlcmd', 'id    name  \n----- ------\n    1 a|b+  \n    2 NULL  \n\n(2 rows affected)\n'],
  ['sqlcmd with commas', 'id,name\n--,----\n1,a|b+\n2,NULL\n\n(2 rows affected)\n'],
  ['CSV with a rule', 'id,name\n--,----\n1,"a|b+"\n2,\n'],
  ['CSV with an underlined title', 'Our people\n----------\n\nid,name\n1,a|b+\n2,\n'],
  ['CSV with a framed title', '+--------+\n| People |\n+--------+\n\nid,name\n1,a|b+\n2,\n'],
  ['Markdown', `People\n======\n\n${MARKDOWN}\nThat is all.\n`],
  ['Markdown without outer bars', 'id | name\n--- | ---\n1 | a\\|b+\n2 |\n'],
])('reads %s', async (_, text) => {
  expect(await read(text)).toMatchObject({
    columns: ['id bigint', 'name text'],
    rows: [
      ['1', 'a|b+'],
      ['2', null],
    ],
    warnings: [],
  });
});

it.each([
  [' id | name\n----+------\n  1 | a   +\n    |  bc .\n    |.d\n(1 row)\n', 'a\n bc d'],
  ['id name\n── ─────\n 1 日本 …\n   語\n(1 row)\n', '日本語'],
  [' name\n------\n a, b+\n c\n(1 row)\n', 'a, b\nc'],
  [`${FRAME}| id | name |\n${FRAME}|  1 | a\nb  |\n${FRAME}`, 'a\nb'],
  [' id | name\n----+------\n  1 | NULL\n(1 row)\n', 'NULL'],
  [`id,name\n1,"see\n${MARKDOWN}"\n`, `see\n${MARKDOWN}`],
  ['id,zip\n1,="01067"\n', '01067'],
  ['id,zip\n1,"=""01067"""\n', '01067'],
  ['id,at\n1,1/31/2024 3:04\u202fPM\n', '2024-01-31 15:04:00'],
])('reads the last value of %j', async (text, value) => {
  expect((await read(text)).rows.map((row) => row.at(-1))).toEqual([value]);
});

it.each(['C:\\temp\\new', 'CORP\\bob', '\\\\server\\files'])(
  'keeps the backslashes of %s, with a warning',
  async (value) => {
    expect(await read(`id\tnote\tname\n1\t\\N\t${value}\n`)).toMatchObject({
      rows: [['1', null, value]],
      warnings: [expect.stringContaining('--escapes copy')],
    });
  },
);

it('reads the escapes of COPY on request', async () => {
  const text = 'id\tnote\tname\n1\t\\N\t"a\\tb\\\\n\\n\n\\.\n';
  expect((await read(text, { escapes: 'copy' })).rows).toEqual([['1', null, '"a\tb\\n\n']]);
});

it.each([
  'team,won,lost\nAda,1,2\n\nBo,3,4\n--,--,--\nCy,5,6\n',
  'team\twon\tlost\nAda\t1\t2\n\t3\t4\n\t--\t--\n\t5\t6\n',
  'team,won,lost,note\nAda,1,2,x\n,3,4,\n,--,--,\n,5,6,\n',
])('does not take a row of dashes in %j for the rule below a header', async (text) => {
  expect((await read(text)).rows.map((row) => row[1])).toEqual(['1', '3', '--', '5']);
});

it.each([
  [PSQL + PSQL, 'second table'],
  [MYSQL + MYSQL, 'second table'],
  [`${MARKDOWN}\n${MARKDOWN}`, 'second table'],
  [PSQL.replace('2 rows', '3 rows'), 'the number of rows above this line is 2'],
  [PSQL.replace('  2', 'more\n  2'), 'line 4, value "more": the line does not fit'],
  ['id,name\n--,----\n1,Stone, Ada\n', 'does not fit'],
  [' id | name\n----+------\n  1 | a   +\n', 'ends in the middle'],
  [MYSQL.replace(/.*\n.*\n/, ''), 'no header'],
  ['-[ RECORD 1 ]\nid | 1\n', 'expanded output'],
  ['*********** 1. row ***********\nid: 1\n', 'expanded output'],
  ['<table border="1">\n', 'HTML'],
])('refuses %j', async (text, message) => {
  await expect(read(text)).rejects.toThrow(message);
});
