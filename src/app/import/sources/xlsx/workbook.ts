/**
 * Reads the workbook-level data that all sheets need: the list of sheets, the shared strings, and the number formats.
 */
import path from 'node:path/posix';
import { ImportError } from '../../import-error.ts';
import type { NumberDisplay } from './cell-formats.ts';
import { displayOfFormat } from './cell-formats.ts';
import type { WorkbookArchive } from './workbook-archive.ts';
import { TextCollector } from './text-collector.ts';

export interface Sheet {
  readonly name: string;
  /** Path of the sheet's XML document in the zip archive. */
  readonly part: string;
  readonly isHidden: boolean;
}

export interface Workbook {
  readonly sheets: readonly Sheet[];
  readonly is1904: boolean;
  /** The program that wrote the workbook asks for all formulas to be computed when it is opened. */
  readonly needsCalculation: boolean;
  /** The shared strings table. A cell refers to a string by its index. */
  readonly texts: readonly string[];
  /** Number format of each cell style. A cell refers to a style by its index. */
  readonly styles: readonly NumberDisplay[];
}

const MB = 1024 * 1024;
const SMALL_PART_BYTES = 64 * MB;
/** Size limit for the shared strings part, which is loaded into memory. */
const TEXTS_BYTES = 512 * MB;

interface Relation {
  readonly id: string;
  /** Last segment of the relationship's type URI, such as `worksheet` or `styles`. */
  readonly type: string;
  readonly part: string;
}

export async function readWorkbook(parts: WorkbookArchive): Promise<Workbook> {
  const main = (await relationsOf(parts, '')).find(({ type }) => type === 'officeDocument');
  if (main === undefined)
    throw new ImportError('the file is a zip archive but not an Excel workbook');
  const relations = await relationsOf(parts, main.part);
  const partOf = (wanted: string): string | undefined =>
    relations.find(({ type }) => type === wanted)?.part;
  return {
    ...(await readSheets(parts, main.part, relations)),
    texts: await readTexts(parts, partOf('sharedStrings')),
    styles: await readStyles(parts, partOf('styles')),
  };
}

/** Reads the relationships of a part, or those of the whole package if `part` is empty. */
async function relationsOf(parts: WorkbookArchive, part: string): Promise<readonly Relation[]> {
  const folder = path.dirname(part);
  const found: Relation[] = [];
  const name = path.join(folder, '_rels', `${path.basename(part)}.rels`);
  if (!parts.has(name)) return found;
  const open = (tag: string, { Id = '', Type = '', Target = '' }: Record<string, string>): void => {
    if (tag !== 'Relationship') return;
    const target = Target.startsWith('/') ? Target.slice(1) : path.join(folder, Target);
    found.push({ id: Id, type: path.basename(Type), part: target });
  };
  await parts.readAll(name, { open }, SMALL_PART_BYTES);
  return found;
}

async function readSheets(
  parts: WorkbookArchive,
  part: string,
  relations: readonly Relation[],
): Promise<Pick<Workbook, 'sheets' | 'is1904' | 'needsCalculation'>> {
  const sheets: Sheet[] = [];
  let is1904 = false;
  let needsCalculation = false;
  const open = (tag: string, attributes: Readonly<Record<string, string>>): void => {
    const isSet = (name: string): boolean => /^(?:1|true)$/.test(attributes[name] ?? '');
    // An extension may add a second `workbookPr` without this attribute, which must not reset the flag.
    if (tag === 'workbookPr') is1904 ||= isSet('date1904');
    if (tag === 'calcPr') needsCalculation = isSet('fullCalcOnLoad');
    if (tag !== 'sheet') return;
    // The attribute is usually `r:id`, but the namespace prefix is only a convention.
    const [, id] = Object.entries(attributes).find(([name]) => name.endsWith(':id')) ?? [];
    const relation = relations.find((each) => each.id === id);
    if (relation?.type !== 'worksheet') return;
    const isHidden = (attributes['state'] ?? 'visible') !== 'visible';
    sheets.push({ name: attributes['name'] ?? '', part: relation.part, isHidden });
  };
  await parts.readAll(part, { open }, SMALL_PART_BYTES);
  return { sheets, is1904, needsCalculation };
}

async function readTexts(parts: WorkbookArchive, part?: string): Promise<readonly string[]> {
  const texts: string[] = [];
  if (part === undefined) return texts;
  const collector = new TextCollector();
  await parts.readAll(
    part,
    {
      open: (tag) => collector.open(tag),
      text: (text) => collector.add(text),
      close: (tag) => {
        collector.close(tag);
        if (tag === 'si') texts.push(collector.take());
      },
    },
    TEXTS_BYTES,
  );
  return texts;
}

async function readStyles(
  parts: WorkbookArchive,
  part?: string,
): Promise<readonly NumberDisplay[]> {
  const codes = new Map<number, string>();
  const styles: NumberDisplay[] = [];
  if (part === undefined) return styles;
  let isCellStyle = false;
  const open = (tag: string, attributes: Readonly<Record<string, string>>): void => {
    const id = Number(attributes['numFmtId'] ?? 0);
    if (tag === 'numFmt') codes.set(id, attributes['formatCode'] ?? '');
    if (tag === 'cellXfs') isCellStyle = true;
    if (tag === 'xf' && isCellStyle) styles.push(displayOfFormat(id, codes.get(id)));
  };
  const close = (tag: string): void => {
    if (tag === 'cellXfs') isCellStyle = false;
  };
  await parts.readAll(part, { open, close }, SMALL_PART_BYTES);
  return styles;
}
