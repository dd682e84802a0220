/** Tests importing Excel workbooks, in the variants that different programs write. */
import { expect, it } from 'vitest';
import { momentOf, displayOfFormat } from '../../../src/app/import/sources/xlsx/cell-formats.ts';
import { sampleFile, analyzeSample } from '../../support/import-samples.ts';
import { zipFile } from '../../support/zip-file.ts';

const RELATIONS = 'http://schemas.openxmlformats.org/officeDocument/2006/relationships';

interface Book {
  /** The XML rows of each sheet, by sheet name. */
  readonly sheets: Readonly<Record<string, string>>;
  readonly properties?: string;
  readonly texts?: string;
  readonly hidden?: string;
}

/**
 * Cell styles: 1 is a date, 2 a date with time, 3 a time, 4 and 5 Japanese and Thai dates, 6 and 7 postal codes, and 8
 * a duration.
 */
const STYLES =
  '<styleSheet><numFmts><numFmt numFmtId="164" formatCode="dd/mm/yyyy\\ hh:mm"/>' +
  '<numFmt numFmtId="165" formatCode="00000"/><numFmt numFmtId="166" formatCode="000\\-0000"/></numFmts>' +
  '<cellStyleXfs><xf numFmtId="14"/></cellStyleXfs>' +
  '<cellXfs><xf numFmtId="0"/><xf numFmtId="14"/><xf numFmtId="164"/><xf numFmtId="21"/>' +
  '<xf numFmtId="56"/><xf numFmtId="71"/><xf numFmtId="165"/><xf numFmtId="166"/><xf numFmtId="46"/></cellXfs></styleSheet>';

function workbook({ sheets, properties = '', texts = '', hidden }: Book): Record<string, string> {
  const names = Object.keys(sheets);
  const relation = (id: string, type: string, target: string): string =>
    `<Relationship Id="${id}" Type="${RELATIONS}/${type}" Target="${target}"/>`;
  return {
    '_rels/.rels': `<Relationships>${relation('r', 'officeDocument', '/xl/workbook.xml')}</Relationships>`,
    'xl/workbook.xml':
      `<workbook xmlns:r="${RELATIONS}">${properties}<sheets>` +
      names
        .map(
          (name, i) =>
            `<sheet name="${name}" r:id="s${i}"${name === hidden ? ' state="hidden"' : ''}/>`,
        )
        .join('') +
      '</sheets></workbook>',
    'xl/_rels/workbook.xml.rels':
      '<Relationships>' +
      names.map((_, i) => relation(`s${i}`, 'worksheet', `worksheets/sheet${i}.xml`)).join('') +
      relation('t', 'sharedStrings', 'sharedStrings.xml') +
      relation('f', 'styles', 'styles.xml') +
      '</Relationships>',
    'xl/sharedStrings.xml': `<sst>${texts}</sst>`,
    'xl/styles.xml': STYLES,
    ...Object.fromEntries(
      names.map((name, i) => [
        `xl/worksheets/sheet${i}.xml`,
        `<worksheet><sheetData>${sheets[name] ?? ''}</sheetData></worksheet>`,
      ]),
    ),
  };
}

const inline = (text: string): string => `<c t="inlineStr"><is><t>${text}</t></is></c>`;
const row = (...cells: readonly string[]): string => `<row>${cells.join('')}</row>`;

it('reads cells of all kinds', async () => {
  const texts =
    '<si><t>name</t></si><si><r><t>Mül</t></r><r><t xml:space="preserve">ler </t></r><rPh><t>x</t></rPh></si>' +
    '<si><t>two_x000D_\nlines</t></si>';
  const rows =
    '<row r="3"><c r="B3" t="s"><v>0</v></c><c r="C3" t="inlineStr"><is><t>n</t></is></c>' +
    '<c r="D3" t="str"><f>"d"</f><v>day</v></c><c r="E3" t="inlineStr"><is><t>at</t></is></c>' +
    '<c r="F3" t="inlineStr"><is><t>ok</t></is></c><c r="G3" t="inlineStr"><is><t>zip</t></is></c></row>' +
    '<row r="4"><c r="B4" t="s"><v>1</v></c><c r="C4"><f>0.1+0.2</f><v>0.30000000000000004</v></c>' +
    '<c r="D4" s="1"><v>45322</v></c><c r="E4" s="2"><v>45322.4375</v></c><c r="F4" t="b"><v>1</v></c>' +
    '<c r="G4" t="inlineStr"><is><t>01067</t></is></c></row>' +
    '<row r="6"><c r="B6" t="s"><v>2</v></c><c r="C6" t="e"><v>#DIV/0!</v></c><c r="D6" s="1"/></row>';
  const file = sampleFile('a.xlsx', zipFile(workbook({ sheets: { Data: rows }, texts }), true));
  const { columns, rows: values } = await analyzeSample(file);
  expect(columns).toEqual([
    'name text',
    'n numeric',
    'day date',
    'at timestamp',
    'ok boolean',
    'zip text',
  ]);
  expect(values).toEqual([
    ['Müller', '0.3', '2024-01-31', '2024-01-31 10:30:00', 'true', '01067'],
    ['two\nlines', null, null, null, null, null],
  ]);
});

it('skips notes below an empty row', async () => {
  const cells = (...texts: readonly string[]): string => texts.map(inline).join('');
  const rows =
    `<row r="2">${cells('a', 'b', 'c')}</row><row r="3">${cells('x', 'y', 'z')}</row>` +
    `<row r="5">${cells('as of today')}</row>`;
  const file = sampleFile('d.xlsx', zipFile(workbook({ sheets: { A: rows } })));
  expect(await analyzeSample(file)).toMatchObject({
    rows: [['x', 'y', 'z']],
    skipped: ['5 a note'],
  });
});

it('reads the first sheet that is not hidden, or the one that is named', async () => {
  const sheet = (name: string): string => row(inline(name)) + row(inline('value'));
  const sheets = { Old: sheet('x'), Notes: sheet('y'), Data: sheet('z') };
  const file = sampleFile('b.xlsx', zipFile(workbook({ sheets, hidden: 'Old' })));
  const names = async (sheet?: string): Promise<readonly string[]> =>
    (await analyzeSample(file, { sheet })).columns;
  expect([await names(), await names('Data')]).toEqual([['y text'], ['z text']]);
  await expect(names('data')).rejects.toThrow(
    'the workbook has no sheet "data"; use --sheet with one of "Old", "Notes", "Data"',
  );
});

it('supports the 1904 date system', async () => {
  const sheets = { A: row(inline('day')) + row('<c s="1"><v>43860</v></c>') };
  const properties = '<workbookPr date1904="1"/>';
  const file = sampleFile('c.xlsx', zipFile(workbook({ sheets, properties })));
  expect((await analyzeSample(file)).rows).toEqual([['2024-01-31']]);
  expect([1, 59, 61].map((days) => momentOf(days, 'date', false))).toEqual([
    '1900-01-01',
    '1900-02-28',
    '1900-03-01',
  ]);
  expect(momentOf(1.5, 'time', false)).toBe('36:00:00');
  expect(momentOf(-1, 'date', false)).toBeUndefined();
});

it.each([
  ['General', 'number'],
  ['#,##0.00 "days"', 'number'],
  ['[Red]0.00', 'number'],
  ['[$-407]d. mmmm yyyy', 'date'],
  ['mmm', 'date'],
  ['mm:ss', 'time'],
  ['[h]:mm', 'duration'],
  ['mm:ss.000', 'time'],
  ['0.0 m', 'number'],
  ['yyyy-mm-dd hh:mm', 'date and time'],
])('the format %s shows a %s', (code, shown) => {
  expect(displayOfFormat(164, code)).toBe(shown);
});

it('rejects a workbook that decompresses to an implausible size', async () => {
  const sheets = { A: row(inline(' '.repeat(70 * 1024 * 1024))) };
  const file = sampleFile('bomb.xlsx', zipFile(workbook({ sheets }), true));
  await expect(analyzeSample(file)).rejects.toThrow(
    `the workbook's part "xl/worksheets/sheet0.xml" would decompress to 71 MB, which exceeds the limit`,
  );
});

it.each([
  [zipFile({ 'a.txt': 'x' }), 'the file is a zip archive but not an Excel workbook'],
  [Buffer.from('PK\x03\x04 and then nothing'), 'the workbook cannot be opened'],
  [Buffer.from([0xd0, 0xcf, 0x11, 0xe0]), 'the file is an .xls or password-protected workbook'],
  [
    zipFile(workbook({ sheets: { A: row('<c><f>1+1</f></c>') } })),
    'line 1: the formula in column 1 was never computed',
  ],
  [
    zipFile(workbook({ sheets: { A: '<row><c' } })),
    'part "xl/worksheets/sheet0.xml" cannot be read',
  ],
])('refuses what it cannot read: %#', async (content, message) => {
  await expect(analyzeSample(sampleFile('wrong.xlsx', content))).rejects.toThrow(message);
});

const oneCell = (cell: string, properties = ''): string =>
  sampleFile(
    'cell.xlsx',
    zipFile(workbook({ sheets: { A: row(inline('v')) + row(cell) }, properties })),
  );

it.each([
  ['a Japanese date', '<c s="4"><v>45400</v></c>', '2024-04-18'],
  ['a Thai date', '<c s="5"><v>45400</v></c>', '2024-04-18'],
  ['a date that shows only its time', '<c s="3"><v>45400.75</v></c>', '2024-04-18 18:00:00'],
  ['a duration', '<c s="8"><v>1200.5</v></c>', '28812:00:00'],
  ['a postal code', '<c s="6"><v>501</v></c>', '00501'],
  ['a postal code in two parts', '<c s="7"><v>600042</v></c>', '060-0042'],
  ['a number that its mask does not fit', '<c s="6"><v>1.5</v></c>', '1.5'],
  ['a long id', '<c><v>9007199254740993</v></c>', '9007199254740993'],
  ['a long id with an exponent', '<c><v>4.000000000000001E+15</v></c>', '4000000000000001'],
  ['all digits of a fraction', '<c><v>2.718281828459045</v></c>', '2.718281828459045'],
  ['a formula whose value is zero', '<c><f>1-1</f><v>0</v></c>', '0'],
])('keeps %s', async (_, cell, value) => {
  expect((await analyzeSample(oneCell(cell))).rows).toEqual([[value]]);
});

it.each([
  ['<c><f>1+1</f><v/></c>', '', 'was never computed'],
  ['<c><f>1+1</f><v>0</v></c>', '<calcPr fullCalcOnLoad="1"/>', 'was never computed'],
  ['<c t="s"><v>7</v></c>', '', 'the workbook is damaged'],
  ['<c><v>seven</v></c>', '', 'the workbook is damaged'],
])('refuses the cell %s', async (cell, properties, message) => {
  await expect(analyzeSample(oneCell(cell, properties))).rejects.toThrow(message);
});

it('keeps the 1904 date system when an extension has workbook properties of its own', async () => {
  const properties = '<workbookPr date1904="true"/><x15:workbookPr xmlns:x15="x"/>';
  const { rows } = await analyzeSample(oneCell('<c s="1"><v>43860</v></c>', properties));
  expect(rows).toEqual([['2024-01-31']]);
});

it('skips empty sheets, and asks whether the first sheet is a cover', async () => {
  const table = row(inline('a'), inline('b')) + row(inline('x'), inline('y'));
  const file = (first: string): string =>
    sampleFile('cover.xlsx', zipFile(workbook({ sheets: { First: first, Data: table } })));
  expect((await analyzeSample(file(''))).rows).toEqual([['x', 'y']]);
  await expect(analyzeSample(file(row(inline('Report')) + row(inline('Draft'))))).rejects.toThrow(
    'the sheet "First" looks like a cover page, and "Data" looks like a table; use --sheet',
  );
});

it('finds parts whose names differ in case', async () => {
  const parts = Object.entries(workbook({ sheets: { A: row(inline('a')) + row(inline('x')) } }));
  const upper = Object.fromEntries(parts.map(([name, text]) => [name.toUpperCase(), text]));
  expect((await analyzeSample(sampleFile('upper.xlsx', zipFile(upper)))).rows).toEqual([['x']]);
});

it('does not suggest quoting options for a cell without a column name', async () => {
  const rows = [
    ['a', 'b'],
    ['x', 'y'],
    ['x', 'y'],
    ['x', 'y', 'z'],
  ].map((texts) => row(...texts.map(inline)));
  const file = sampleFile('beyond.xlsx', zipFile(workbook({ sheets: { A: rows.join('') } })));
  await expect(analyzeSample(file)).rejects.toThrow(
    'the header ends at column 2; add a name for the column',
  );
});
