/** Tests the errors and hints that COPY gives for files as people and spreadsheets save them. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { serialize } from 'pg-protocol';
import { RawClient, fieldsOf } from '../../../e2e/raw-client.ts';
import type { LocalServer } from '../../../support/local-server.ts';
import { startLocalServer } from '../../../support/local-server.ts';

const HEADER = 'id,name,price,day\n';

describe('COPY FROM', () => {
  let server: LocalServer;
  let client: RawClient;

  beforeAll(async () => {
    server = await startLocalServer();
    client = await RawClient.connect({ host: '127.0.0.1', sqlPort: server.port });
    client.send(
      serialize.query('CREATE TABLE item (id int NOT NULL, name text, price numeric, day date)'),
    );
    await client.until('Z');
  });

  afterAll(async () => {
    client.destroy();
    await server.close();
  });

  /** Runs COPY FROM. Returns the fields of its error or warning, or an empty object if there is none. */
  const copy = async (data: Buffer | string, options: string): Promise<Record<string, string>> => {
    client.send(serialize.query(`COPY item FROM STDIN (${options})`));
    client.send(serialize.copyData(Buffer.from(data as string)), serialize.copyDone());
    const messages = await client.until('Z');
    const report = messages.find(({ type }) => type === 'E' || type === 'N');
    return report === undefined ? {} : fieldsOf(report.body);
  };

  const csv = 'FORMAT csv, HEADER';
  const match = 'FORMAT csv, HEADER match';
  it.each<readonly [string, Buffer | string, string, string, string, string]>([
    [
      'UTF-16',
      Buffer.from(`\ufeff${HEADER}`, 'utf16le'),
      csv,
      '22021',
      'line 1',
      'Save it as UTF-8',
    ],
    [
      'a code page',
      Buffer.from(`${HEADER}1,Zo\xeb,1,2024-12-31\n`, 'latin1'),
      csv,
      '22021',
      'line 2',
      "ENCODING 'WIN1252'",
    ],
    [
      'semicolons',
      'id;name;price;day\n1;a;1,5;2024-12-31\n',
      csv,
      '22P02',
      'line 2, column id',
      "DELIMITER ';'",
    ],
    [
      'tabs',
      'id\tname\tprice\tday\n1\ta\t1\t2024-12-31\n',
      csv,
      '22P02',
      'line 2',
      "DELIMITER E'\\t'",
    ],
    ['CSV as text', '1,a,1,2024-12-31\n', 'FORMAT text', '22P02', 'line 1', 'FORMAT csv'],
    ['quotes in text', '"1"\ta\t1\t\\N\n', 'FORMAT text', '22P02', 'line 1', "DELIMITER E'\\t'"],
    [
      'a last separator',
      `${HEADER}1,a,1,2024-12-31,\n`,
      csv,
      '22P04',
      'line 2',
      'ends with a delimiter',
    ],
    [
      'a decimal comma',
      `${HEADER}1,a,"1,5",2024-12-31\n`,
      csv,
      '22P02',
      'column price: "1,5"',
      'with a decimal point',
    ],
    [
      'thousands',
      `${HEADER}1,a,"1,234.50",2024-12-31\n`,
      csv,
      '22P02',
      'column price',
      'thousands separators',
    ],
    [
      'days first',
      `${HEADER}1,a,1,31.12.2024\n`,
      csv,
      '22008',
      'column day',
      "datestyle = 'ISO, DMY'",
    ],
    [
      'days by number',
      `${HEADER}1,a,1,45351\n`,
      csv,
      '22007',
      'column day',
      'Format the column as a date',
    ],
    [
      'a word for nothing',
      `${HEADER}1,a,n/a,2024-12-31\n`,
      csv,
      '22P02',
      'column price',
      "NULL 'n/a'",
    ],
    [
      'a title',
      `Prices of May\n${HEADER}1,a,1,2024-12-31\n`,
      csv,
      '22P02',
      'line 2',
      'Remove the lines above',
    ],
    [
      'another order',
      'name,id,price,day\na,1,1,2024-12-31\n',
      csv,
      '22P02',
      'line 2',
      'COPY item (name, id, price, day)',
    ],
    [
      'a column less',
      'id,name,price\n1,a,1\n',
      csv,
      '22P04',
      'line 2',
      'COPY item (id, name, price)',
    ],
    [
      'a column more',
      'id,name,price,day,ok\n1,a,1,2024-12-31,x\n',
      csv,
      '22P04',
      'line 2',
      'not read: "ok"',
    ],
    [
      'a header unannounced',
      `${HEADER}1,a,1,2024-12-31\n`,
      'FORMAT csv',
      '22P02',
      'line 1',
      'Use the HEADER option',
    ],
    [
      'an empty line',
      `${HEADER}1,a,1,2024-12-31\n\n2,b,2,2024-12-31\n`,
      csv,
      '22P04',
      'line 3',
      'Line 3 is empty',
    ],
    ['another order', 'name,id,price,day\n', match, '22P04', 'line 1', 'COPY item (name, id'],
    ['a column more', 'id,name,price,day,ok\n', match, '22P04', 'line 1', 'not read: "ok"'],
    ['a separator more', 'id,name,price,day,\n', match, '22P04', 'line 1', 'ends with a delimiter'],
    ['other capitals', 'ID,Name,Price,Day\n', match, '22P04', 'line 1', 'without MATCH'],
    ['a row of nothing', `${HEADER},,,\n`, csv, '23502', 'line 2', 'Line 2 has no values'],
    [
      'mixed line ends',
      `${HEADER}1,a,1,2024-12-31\r\n`,
      csv,
      '22P04',
      'line 2',
      'The first line ends with LF',
    ],
  ])('names the cause: %s', async (_what, data, options, code, context, hint) => {
    const report = await copy(data, options);
    expect([report.S, report.C]).toEqual(['ERROR', code]);
    expect(report.W).toContain(context);
    expect(report.H).toContain(hint);
  });

  it('warns about a probable header mistake, but still loads the data', async () => {
    const swapped = await copy('id,name,day,price\n1,a,1,2024-12-31\n', csv);
    expect(swapped).toMatchObject({ S: 'WARNING', C: '01000' });
    expect(swapped.H).toContain('COPY item (id, name, day, price)');
    const data = await copy('1,a,1,2024-12-31\n2,b,2,2024-12-31\n', csv);
    expect(data.M).toBe('the first line looks like data, and was skipped as the header');
    expect(await copy('number,title,cost,date\n1,a,1,2024-12-31\n', csv)).toEqual({});
  });

  it.each([
    ['csv', 'FORMAT csv', '1,a,1,2024-12-31\r\n\r\n  \r\n'],
    ['text', 'FORMAT text', '1\ta\t1\t2024-12-31\n\n\n'],
  ])('ignores trailing blank lines: %s', async (_format, options, data) => {
    expect(await copy(data, options)).toEqual({});
  });

  it('skips a byte order mark', async () => {
    expect(await copy('\ufeff1,a,1,2024-12-31\r\n', 'FORMAT csv')).toEqual({});
    expect(await copy(`\ufeff${HEADER}`, 'FORMAT csv, HEADER match')).toEqual({});
  });
});
