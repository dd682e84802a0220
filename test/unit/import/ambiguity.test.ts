/**
 * Tests ambiguous import files. Each must produce the right table, keep a column as text with a note, or stop with a
 * question.
 */
import { describe, expect, it } from 'vitest';
import { ColumnProfile } from '../../../src/app/import/columns/column-profile.ts';
import { timeNote } from '../../../src/app/import/columns/column-type.ts';
import { findHeaderLine } from '../../../src/app/import/layout/header-line.ts';
import { sampleFile, analyzeSample } from '../../support/import-samples.ts';

const read = (content: string | Buffer, options = {}) =>
  analyzeSample(sampleFile('doubt.csv', content), options);
const column = (values: string[], separator = ',') =>
  ['id', ...values.map((_, i) => i)]
    .map((id, i) => `${id}${separator}"${['v', ...values][i]}"\n`)
    .join('');

describe('types', () => {
  it.each([
    [['18014398509481985', 'NaN'], 'numeric'],
    [['0.12345678901234567891', '1.5e-3'], 'numeric'],
    [['1.0e400', '1.5'], 'numeric'],
    [['1.0e-400', '1.5'], 'numeric'],
    [['0.30000000000000004', '1.5e-3', 'NaN'], 'double precision'],
    [['1,234,567', '12,345'], 'bigint'],
    [['1.234.567', '2,50'], 'numeric'],
    [['31.01.24', '01.02.24'], 'date'],
    [['1/31/24', '2/1/24'], 'date'],
    [['9:30', '10:15'], 'time'],
    [['-500.00', '900.00'], 'numeric'],
    [['1.0', '2.0'], 'bigint'],
    [['2024-01-31 10:00-05:00'], 'timestamptz'],
  ])('%j is %s', async (values, type) => {
    expect((await read(column(values))).columns[1]).toBe(`v ${type}`);
  });

  it.each([
    [['4.1.16', '10.12.13'], '--dates'],
    [['10.11.12', '11.10.15'], '--dates'],
    [['2023.7.22', '2024.2.2'], '--dates'],
    [['6.1.7601', '6.3.9600'], '--dates'],
    [['20-11-12', '20-10-11'], '--dates'],
    [['1:25', '1:50'], '--dates'],
    [['2024-01-31 10:00-12:00', '2024-02-01 07:00-08:00'], '--dates'],
    [['10.200.100.250', '172.100.100.101'], '--decimal ,'],
    [['1.100.200', '2.300'], '--decimal ,'],
    [['101,102,103', '204,205,206'], '--decimal .'],
    [['2024-01-31 10:00:00.123456789'], 'six fractional digits'],
    [['1.0e999999', '1.5'], 'out of range'],
    [['2-', '1', '3-'], '--trailing-minus'],
    [['1,5-', '2,25', '3-'], '--trailing-minus'],
    [['1990-', '2004'], '--trailing-minus'],
    [['２－', '１'], '--trailing-minus'],
    [['-2', '3-'], '--trailing-minus'],
    [['12,50', '7,25', '5,-'], '"5,-"'],
    [["1'200.50", '7.25', '80.-'], '"80.-"'],
  ])('%j stays text', async (values, note) => {
    const { columns, rows, notes } = await read(column(values));
    expect(columns[1]).toBe('v text');
    expect(rows.map((row) => row[1])).toEqual(values);
    expect(notes.join()).toContain(note);
  });

  it.each([
    [['1.234,50-', '7'], {}, '-1234.50', '"1.234,50-" in line 2'],
    [['12.50-', '3.00'], {}, '-12.50', '"12.50-" in line 2'],
    [['20-', '1,234.50'], {}, '-20', '"20-" in line 2'],
    [['20- €', '5 €'], {}, '-20', '"20- €" in line 2'],
    [['(7.25)', '3.00'], {}, '-7.25', '"(7.25)" in line 2'],
    [['2-', '1'], { hasTrailingMinus: true }, '-2', '"2-" in line 2'],
  ])('reads %j with %j as negative, and says so', async (values, options, first, example) => {
    const { rows, report } = await read(column(values), options);
    expect(rows[0]?.[1]).toBe(first);
    expect(report).toContain(`values like ${example} read as negative`);
  });

  it('says that it reads 3:45 as a time of day, unless the values show what they mean', async () => {
    const reportOf = async (values: string[]) => (await read(column(values))).report;
    expect(await reportOf(['10:00:30', '3:45', '12:07'])).toContain(
      'values like "3:45" in line 3 read as a time of day, in hours and minutes',
    );
    for (const values of [['3:45 pm'], ['03:45:00'], ['2024-01-31 3:45'], ['3:45', '61:10']])
      expect(await reportOf(values)).not.toContain('hours and minutes');
  });

  it('says that an interval column reads 30:45 as hours, although it is no time of day', () => {
    const noteOf = (values: string[], type: string) => {
      const profile = new ColumnProfile('v', {}, ',');
      for (const [i, value] of values.entries()) profile.add(value, i + 2);
      return timeNote(profile, type);
    };
    expect(noteOf(['30:45', '3:45'], 'interval')).toBe(
      'values like "30:45" in line 2 read as hours and minutes',
    );
    expect(noteOf(['1 day', '125:10'], 'interval hour to second(3)')).toContain('"125:10"');
    expect(noteOf(['30:45'], 'interval minute to second')).toBeUndefined();
  });

  it('does not take a decimal mark as evidence of a trailing minus', async () => {
    const { columns, report } = await read(column(['2-', '1']), { decimal: ',' });
    expect(columns[1]).toBe('v text');
    expect(report).not.toContain('read as negative');
  });

  it('reads periods as thousands separators in a semicolon file, but not in IP addresses', async () => {
    expect((await read(column(['1.100.200', '83.200.000'], ';'))).columns[1]).toBe('v bigint');
    expect((await read(column(['10.100.200.250'], ';'))).columns[1]).toBe('v text');
  });

  it('keeps 3.10 apart from 3.1 in a column of versions', async () => {
    const { columns } = await read('appVersion,price\n3.10,3.10\n3.1,3.1\n');
    expect(columns).toEqual(['appVersion text', 'price numeric']);
  });

  it('follows the flags', async () => {
    const value = async (text: string, options: object) =>
      (await read(column([text]), options)).rows[0]?.[1];
    expect(await value('4.1.16', { dates: 'dmy' })).toBe('2016-01-04');
    expect(await value('22/03/14', { dates: 'ymd' })).toBe('2022-03-14');
    expect(await value('10.200.100.250', { decimal: ',' })).toBe('10200100250');
    expect(await value('22.04.01', { textColumns: ['v'] })).toBe('22.04.01');
    await expect(value('1', { textColumns: ['w'] })).rejects.toThrow('the file has no column "w"');
  });

  it.each([
    [
      ['22/03/14', '23/11/20'],
      'could start with the day or the year; use --dates dmy or --dates ymd',
    ],
    [['22.03.14'], '--dates dmy or --dates ymd'],
    [['01/02/03'], '--dates dmy or --dates mdy or --dates ymd'],
  ])('asks for a flag to disambiguate %j', async (values, message) => {
    await expect(read(column(values))).rejects.toThrow(message);
  });

  it('keeps \\N in quotes', async () => {
    expect((await read('a,b\n\\N,"\\N"\nx,y\n')).rows[0]).toEqual([null, '\\N']);
  });
});

describe('encodings', () => {
  function encoded(text: string, encoding: string) {
    const all = Uint8Array.from({ length: 256 }, (_, i) => i);
    const characters = new TextDecoder(encoding).decode(all, { stream: true });
    return Buffer.from(Array.from(text, (character) => characters.indexOf(character)));
  }

  it.each([
    'Müller-Lüdenscheid',
    'l’été à Nîmes',
    '¿Señor?',
    'São João',
    'Søren Kjær',
    '“5 €”',
    '20 °C/m²',
    'Škoda',
    '£bn',
    'Acme®Pro',
    'dossiê',
    'Grã-Bretanha',
    'Eslovènia',
    'Caymanøerne',
  ])('reads %s in windows-1252', async (text) => {
    expect((await read(encoded(`id,name\n1,${text}\n`, 'windows-1252'))).rows).toEqual([
      ['1', text],
    ]);
  });

  it.each([
    ['Wrocław', 'windows-1250'],
    ['Gdańsk', 'windows-1250'],
    ['Częstochowa', 'windows-1250'],
    ['Dvořák', 'windows-1250'],
    ['Plzeň', 'windows-1250'],
    ['Łuków', 'windows-1250'],
    ['Cēsis', 'windows-1257'],
    ['Győr', 'windows-1250'],
    ['Petrović', 'windows-1250'],
    ['Braşov', 'windows-1250'],
    ['Diyarbakır', 'windows-1254'],
    ['Уфа', 'windows-1251'],
    ['Κως', 'windows-1253'],
    ['Köln', 'macintosh'],
  ])('asks for --encoding on %s in %s, even late in the file', async (text, encoding) => {
    const bytes = Buffer.concat([
      Buffer.from('id,name\n1,Jürgen\n', 'latin1'),
      encoded(`2,${'x'.repeat(300_000)}\n3,${text}\n`, encoding),
    ]);
    const outcome = await read(bytes).then(
      () => 'imported',
      (error: unknown) => (error as Error).message,
    );
    expect(outcome).toMatch(/^line 4, value .*--encoding/);
    expect((await read(bytes, { encoding })).rows[2]).toEqual(['3', text]);
  });

  it('refuses bytes that the named encoding does not have', async () => {
    const bytes = Buffer.from('name\nAnna\nJürgen\n', 'latin1');
    const message = 'line 3: the text is not valid utf-8';
    await expect(read(bytes, { encoding: 'utf-8' })).rejects.toThrow(message);
    await expect(read(Buffer.concat([Buffer.from('\ufeff'), bytes]))).rejects.toThrow(message);
  });
});

describe('totals', () => {
  const TABLE = 'city,visits,share\nOslo,2,40%\nRome,3,60%\n';

  it.each([
    'Total,5,100%',
    'Total 2024,5 visits,-',
    'Summe:,"5,00 €",100 %',
    'Grand Total,EUR 5,n/a',
  ])('skips %s', async (total) => {
    expect(await read(`${TABLE}${total}\n`)).toMatchObject({
      rows: { length: 2 },
      skipped: ['4 a total'],
    });
  });

  it.each(['Subtotal,5,100%\nBern,1,0%', 'Total visits,5,100%', ',5,100%'])(
    'warns of %j',
    async (rows) => {
      expect((await read(`${TABLE}${rows}\n`)).warnings).toEqual(['4 looks like a total']);
    },
  );

  it.each([
    ['name,address\nAl,4 Elm Rd\nBo,1 Oak Rd\nSuma,5 High Rd\n', []],
    ['name,city\nAl,Bern\nBo,Graz\nSuma,\n', []],
    ['name,address\nAl,4 Elm Rd\nBo,1 Oak Rd\nTotal,1 Rue X\n', []],
    ['firm,founded\nShell,1907\nBP,1909\nTotal,1924\n', ['4 looks like a total']],
    ['firm,founded\n\nShell,1907\n\nBP,1909\n\nTotal,1924\n', ['7 looks like a total']],
  ])('keeps a last row that is not a sum of the rows above: %j', async (text, warnings) => {
    expect(await read(text)).toMatchObject({ rows: { length: 3 }, skipped: [], warnings });
  });

  it.each([
    'a;b\nx;1.200,50\ny;-200,25\nSumme;1.000,25\n',
    'a,b\nx,1:45\ny,0:30\nTotal,2:15\n',
    'a,b\nx,red\ny,blue\nTotal,2\n',
    'a,b\n2024-01-01,5\n2024-01-02,7\nTotal,6\n',
  ])('skips the last row of %j', async (text) => {
    expect((await read(text)).skipped).toEqual(['4 a total']);
  });

  it('skips a repeated header line', async () => {
    expect(await read(TABLE + TABLE)).toMatchObject({
      rows: { length: 4 },
      skipped: ['4 repeated header'],
    });
  });
});

describe('quotes', () => {
  it.each([
    'n\tpart\tcount\n1\t"washer\t3\n2\tnut\t4\n3\tbolt 2"\t5\n',
    'part,count,size\n"washer,3,small\nnut,4,small\nbolt,5,2"\n',
  ])('asks whether quotes that span rows are literal characters: %j', async (text) => {
    await expect(read(text)).rejects.toThrow(
      /^line 2: a quoted value spans 3 lines .*--quotes none/,
    );
    expect((await read(text, { quotes: 'none' })).rows).toHaveLength(3);
    expect((await read(text, { quotes: 'csv' })).rows).toHaveLength(1);
  });

  it.each(['1,"Main St\nBern, CH"', 'Ada,"Main St\nBern, CH"', '1,"a,b\nc,d,e"'])(
    'reads %j as one multi-line row, with a warning',
    async (row) => {
      expect(await read(`who,address\n${row}\n`)).toMatchObject({
        rows: { length: 1 },
        warnings: ['2 spans several lines'],
      });
    },
  );

  it.each([
    'name,address,zip\nAda,"1 Main St\nBern",3000\n',
    'name,"unit\nprice",count\nbolt,1,2\n',
    'text,label\n"Dear Ada\nbye",kind\n',
  ])(
    'reads a quoted line break as one row if the lines are narrower than the table: %j',
    async (text) => {
      expect((await read(text)).rows).toHaveLength(1);
    },
  );

  it('suggests --quotes none when quotes join lines into a row that is too wide', async () => {
    await expect(read('a,b,c\nx,y,"z\nu",v,w\n')).rejects.toThrow('--quotes none');
  });

  it('warns of a row with too few values', async () => {
    const { warnings } = await read('a;b;c\n1;"x;2"\n3;y;4\n');
    expect(warnings).toEqual(['2 has fewer values than the header']);
  });
});

describe('the header line', () => {
  const TABLE = 'date,payee,sum\n2024-03-01,Bakery,-4.20\n2024-03-02,Salary,100.00\n';

  it.each([
    'Bank,Northern\nHolder,Kim Lee\n\n',
    'Bank,Northern\nHolder,Kim Lee\n',
    'Bank,Northern,\nHolder,Kim Lee,\n,,\n',
    'Bank,Northern\nHolder,Kim Lee\nFrom,2024-03-01\nTo,2024-03-31\nBalance,95.80\n\n',
  ])('is found below %j', async (above) => {
    expect((await read(above + TABLE)).columns).toEqual(['date date', 'payee text', 'sum numeric']);
  });

  it.each([
    'Report\nname, city\nAl, Bern\n',
    'Our staff\nName,City\nAl,Bern\n',
    'Zoo\nspecies,keeper\nLion,Bo\n',
    '# by hand\nFoo,Bar\nAl,Bern\n',
    '# by hand, in March\nname,city\nAl,Bern\n',
  ])('is the second line in %j', async (text) => {
    const { rows, skipped } = await read(text);
    expect(rows.map((row) => row.length)).toEqual([2]);
    expect(skipped).toEqual(['1 above the header']);
  });

  it('may have a name that recurs in its column', async () => {
    expect((await read('word,tag\nthe,DET\nword,NOUN\n')).rows).toHaveLength(2);
  });

  it.each([
    'attribute,meaning\nName,Title\nBorn,Birthday\n',
    'Column,Datatype\nid,text\nborn,int\n',
    'Keyword\nprice\ncheap\n',
    '#color,tag\n#fff,white\nred,warm\n',
  ])('is the first line in %j', async (text) => {
    expect(await read(text)).toMatchObject({ rows: { length: 2 }, skipped: [] });
  });

  it.each(['```csv\n', '# Source: zoo\n'])(
    'of a single-column file is found below %j',
    async (above) => {
      expect((await read(`${above}Animal\nLion\n`)).columns).toEqual(['Animal text']);
    },
  );

  it('may be followed by a second header line, which causes a warning', async () => {
    const { warnings } = await read('Where,Figures\nShop,Sales\nNorth,120\nWest,75\n');
    expect(warnings).toEqual([expect.stringMatching(/^2 may be the header.*--header/)]);
  });

  it.each([
    ['lead,zinc\n<0.1,<0.5\n2,3\n4,5\n', []],
    ['weight\nabout 12\n7\n30\n', []],
    ['shop,sales\n,-\nA,1\nB,2\nC,3\n', ['2 units']],
  ])('is followed by three rows in %j', async (text, skipped) => {
    expect(await read(text)).toMatchObject({ rows: { length: 3 }, skipped, warnings: [] });
  });

  it('is found without comparing each row with all rows below it', () => {
    const readCountOf = (rowCount: number): number => {
      let readCount = 0;
      const rows = Array.from({ length: rowCount }, (_, i) => ({
        // An empty line follows every second row.
        line: 1 + i + (i >> 1),
        get cells() {
          readCount++;
          return i === 0 ? ['name', 'city'] : ['Al', 'Bern'];
        },
      }));
      findHeaderLine(rows, true);
      return readCount;
    };
    expect(readCountOf(200)).toBeLessThan(readCountOf(100) * 2.5);
  });

  it('may lack the first name above a row that has only words', async () => {
    const { columns, rows } = await read(',city,zip\nAl,London,SW1\nBo,Bern,3000\nCy,Graz,8010\n');
    expect(columns).toEqual(['column_1 text', 'city text', 'zip text']);
    expect(rows).toHaveLength(3);
  });

  it('may have a column named "true" above values that are not booleans', async () => {
    const { columns } = await read('id,predicted,true\n1,0,1\n2,1,1\n');
    expect(columns).toEqual(['id bigint', 'predicted bigint', 'true bigint']);
  });

  it('is the first line of a single-column file whose values contain commas', async () => {
    const { columns, rows } = await read('place\nBern, CH\nSalem, OR, US\nGraz, AT\n');
    expect(columns).toEqual(['place text']);
    expect(rows).toHaveLength(3);
  });

  it.each([
    ['place\nBern,CH\nGraz,AT\n', 'use --header 2 if it is a title, or --separator none'],
    ['Zoo\nAnimal, Keeper\nLion, Bo\n', 'use --header 2 if it is a title'],
    ['address\nMain St, Bern\nHigh Rd, 3000\n', 'use --header 2 if it is a title'],
    [`shop,stock\nA,2\nB,4\n\n${TABLE}`, 'line 5: both this line and line 1'],
    [`Gast,Tisch\nAl,Rot\nBo,Blau\n\n${TABLE}`, 'line 5: both this line and line 1'],
    ['name,city\nAl,Bern\n\nproduct,color\nHat,red\n', 'two tables'],
    ['a,b\n1,2\n\nSecond\nc,d\n3,4\n', 'two tables'],
    ['Exported by,Kim\nname,age\nAl,3\n', '--header LINE'],
    ['Guests\n\nname\nStone, Ada\nLind, Bo\n', '--header LINE'],
    ['Shops,Figures\nshop,sales\nNorth,120\nWest,75\n', 'line 2: both this line and line 1'],
    ['Kim,n/a\nLee,3\nMax,4\n', '--header none'],
    ['Zoo report\n\nAnimal\nLion\n', 'line 3: both this line and line 1'],
    ['Zoo\nSpring\n\nweight\n12\n7\n', 'line 4: both this line and line 1'],
    ['Kim,12 Main St\nLee,3 High Rd\n', '--header none'],
    ['price\n1,5\n2,5\n', '--separator none'],
    [
      'Bank,Northern\nHolder,Kim\n\ndate,sum\n2024-03-01,4\n',
      'both this line and line 1 look like a header',
    ],
    ['Kim,kim@example.org\nLee,lee@example.org\n', '--header none'],
    ['Kim,Bern\nLee,Graz\nMax,Bern\n', '--header none'],
    ['Kim,true\nLee,false\n', '--header none'],
    ['A-100,bolt\nA-101,nut\n', '--header none'],
    ['2021,low\n2022,high\n', '--header none'],
  ])('must be specified with a flag for %j', async (text, message) => {
    await expect(read(text)).rejects.toThrow(message);
  });
});
