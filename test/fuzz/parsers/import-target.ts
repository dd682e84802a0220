/** Fuzzer for the files that `quorate import` reads: delimited text, JSON Lines and workbooks. */
import type { Random } from '../../../base/env/env.ts';
import { ImportError } from '../../../src/app/import/import-error.ts';
import { importFile } from '../../../src/app/import/import-file.ts';
import { ProgressLine } from '../../../src/app/terminal/progress-line.ts';
import { sampleFile, analyzeSample } from '../../support/import-samples.ts';
import { zipFile } from '../../support/zip-file.ts';
import { mutateBytes, mutateText, pick } from './mutate.ts';
import type { Target } from './target.ts';
import { connect, withServer } from './target.ts';

const FILES_PER_ROUND = 60;
/** Fraction of the files that are imported into a table. Writing takes far longer than reading. */
const WRITTEN_SHARE = 0.2;

const TEXTS = [
  'id,name,price,day\n1,"Lee, ""K""\nBern",1.5e3,2024-01-31\n2,Zoë,-20.25,13/02/2024\n',
  'Sales\r\n\r\nNr;Summe;Zeit;ok\r\n1;1.234,50 €;31.01.2024 08:05;wahr\r\n2;(3,00);1 Mär 2024 9:00;falsch\r\nSumme;1231,50;;\r\n',
  'a\tb\tc\n10:30\t2024-01-31T10:30:00.5+01:00\tNaN\n11:00:15\t2024-02-01 10:30Z\t7\n',
  '{"id": 12345678901234567890, "o": {"a": [1e5, "\\u00e9"]}, "s": "x", "at": "2024-01-31"}\n{"id": 2, "o": [], "f": 1.5}\n',
];

const relation = (type: string, target: string): string =>
  `<Relationship Id="${type}" Type="x/${type}" Target="${target}"/>`;
const WORKBOOK: Readonly<Record<string, string>> = {
  '_rels/.rels': `<Relationships>${relation('officeDocument', 'book.xml')}</Relationships>`,
  '_rels/book.xml.rels': `<Relationships>${relation('worksheet', 'sheet.xml')}${relation('sharedStrings', 'texts.xml')}${relation('styles', 'styles.xml')}</Relationships>`,
  'book.xml':
    '<workbook><workbookPr date1904="0"/><sheets><sheet name="A" r:id="worksheet"/></sheets></workbook>',
  'texts.xml': '<sst><si><t>a</t></si><si><r><t>b_x0041_</t></r></si><si><t>c</t></si></sst>',
  'styles.xml':
    '<styleSheet><numFmt numFmtId="164" formatCode="000\\-00"/><cellXfs><xf numFmtId="0"/><xf numFmtId="22"/><xf numFmtId="164"/></cellXfs></styleSheet>',
  'sheet.xml':
    '<sheetData><row r="1"><c r="A1" t="s"><v>0</v></c><c t="s"><v>1</v></c><c t="s"><v>2</v></c></row>' +
    '<row r="2"><c r="A2" s="1"><v>45322.5</v></c><c s="2"><v>123</v></c><c><f>1+1</f><v>2.5</v></c></row></sheetData>',
};

function damagedFile(random: Random): Buffer {
  const text = pick(random, TEXTS);
  const part = pick(random, [...Object.keys(WORKBOOK), 'sheet.xml', 'sheet.xml', 'styles.xml']);
  return pick(random, [
    () => Buffer.from(mutateText(random, text, TEXTS)),
    () => Buffer.from(mutateText(random, text, TEXTS)),
    () =>
      mutateBytes(random, Buffer.from(text, pick(random, ['utf8', 'latin1', 'utf16le'] as const))),
    () =>
      zipFile({
        ...WORKBOOK,
        [part]: mutateText(random, WORKBOOK[part] ?? '', Object.values(WORKBOOK)),
      }),
    () => mutateBytes(random, zipFile(WORKBOOK, random.next() < 0.5)),
  ])();
}

/**
 * Checks that a damaged file is either rejected with an `ImportError`, or the database accepts all of its values with
 * the inferred types.
 */
export const importFiles: Target = (random, attempt) =>
  withServer(async ({ server }) => {
    const context = {
      connect: () => connect(server),
      print: () => undefined,
      progress: new ProgressLine({ write: () => true }),
    };
    for (let i = 0; i < FILES_PER_ROUND; i++) {
      const bytes = damagedFile(random);
      const isWritten = random.next() < WRITTEN_SHARE;
      await attempt(bytes.toString('latin1'), async () => {
        const file = sampleFile('damaged', bytes);
        try {
          await analyzeSample(file);
        } catch (error) {
          if (error instanceof ImportError) return;
          throw error;
        }
        const options = { into: `t${i}`, isDryRun: false, skipsUnknown: false, restarts: false };
        if (isWritten) await importFile(file, options, context);
      });
    }
  });
