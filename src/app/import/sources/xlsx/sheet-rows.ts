/**
 * Parses a worksheet's XML into rows. Cells yield their stored values, formulas their cached results, and
 * date-formatted numbers become dates.
 */
import type { Cell, Row } from '../../cell.ts';
import { COLUMNS_MAX } from '../../cell.ts';
import { ImportError } from '../../import-error.ts';
import { significantDigits } from '../../columns/numbers.ts';
import { maskedText, momentOf } from './cell-formats.ts';
import type { XmlListener } from './workbook-archive.ts';
import { TextCollector, plainText } from './text-collector.ts';
import type { Workbook } from './workbook.ts';

/** Number of significant digits that Excel displays. */
const DIGITS = 15;
/**
 * If rounding to `DIGITS` leaves at most this many significant digits, the rest was floating-point error, as in
 * 0.30000000000000004.
 */
const ROUND_DIGITS_MAX = 12;

export class SheetRows implements XmlListener {
  readonly #workbook: Workbook;
  readonly #inline = new TextCollector();
  #rows: Row[] = [];
  #cells: Cell[] = [];
  #line = 0;
  /** State of the cell being parsed: its column, type, style and value. */
  #column = -1;
  #type = 'n';
  #style = 0;
  #value = '';
  #isValue = false;
  #hasValue = false;
  #hasFormula = false;

  constructor(workbook: Workbook) {
    this.#workbook = workbook;
  }

  /** Returns the rows completed since the previous call. */
  take(): readonly Row[] {
    const rows = this.#rows;
    this.#rows = [];
    return rows;
  }

  open(tag: string, attributes: Readonly<Record<string, string>>): void {
    this.#inline.open(tag);
    if (tag === 'f') this.#hasFormula = true;
    if (tag === 'v') this.#beginValue();
    if (tag === 'row') this.#beginRow(attributes['r']);
    if (tag !== 'c') return;
    const { r: place, t: type = 'n', s: style = '0' } = attributes;
    this.#column = place === undefined ? this.#column + 1 : columnOf(place);
    this.#type = type;
    this.#style = Number(style);
    this.#value = '';
    this.#hasValue = false;
    this.#hasFormula = false;
  }

  text(text: string): void {
    if (this.#isValue) this.#value += text;
    else this.#inline.add(text);
  }

  close(tag: string): void {
    this.#inline.close(tag);
    if (tag === 'v') this.#isValue = false;
    if (tag === 'c') this.#endCell();
    if (tag === 'row') this.#rows.push({ line: this.#line, cells: this.#cells });
  }

  #beginRow(place: string | undefined): void {
    const next = this.#line + 1;
    this.#line = place === undefined ? next : Number(place);
    if (!Number.isSafeInteger(this.#line) || this.#line < next) {
      throw new ImportError('the rows of the sheet are out of order; the workbook is damaged', {
        line: next,
      });
    }
    // The file omits empty rows. Emit one so that the gap stays visible.
    if (this.#line > next) this.#rows.push({ line: next, cells: [] });
    this.#cells = [];
    this.#column = -1;
  }

  #beginValue(): void {
    this.#isValue = true;
    this.#hasValue = true;
  }

  /**
   * Checks whether a formula cell has a cached result. Libraries that write formulas without evaluating them omit the
   * value, leave it empty, or write 0 and request a recalculation.
   */
  #isComputed(): boolean {
    if (this.#type === 'inlineStr') return true;
    if (this.#type === 'str') return this.#hasValue;
    return this.#value !== '' && !(this.#value === '0' && this.#workbook.needsCalculation);
  }

  #endCell(): void {
    if (this.#hasFormula && !this.#isComputed()) {
      throw new ImportError(
        `the formula in column ${this.#column + 1} was never computed; open the workbook in a spreadsheet program and save it`,
        { line: this.#line },
      );
    }
    const cell = this.#cell(this.#inline.take());
    if (cell === undefined) return;
    if (this.#column < 0) throw this.#damaged();
    if (this.#column >= COLUMNS_MAX) {
      throw new ImportError(`the row has a value beyond column ${COLUMNS_MAX}`, {
        line: this.#line,
      });
    }
    while (this.#cells.length < this.#column) this.#cells.push(undefined);
    this.#cells[this.#column] = cell;
  }

  #cell(inline: string): Cell {
    const value = this.#value;
    switch (this.#type) {
      case 'inlineStr':
        return filled(inline);
      case 's':
        return value === '' ? undefined : this.#sharedText(Number(value));
      case 'n':
        return value === '' ? undefined : this.#number(value.trim());
      case 'b':
        return value === '' ? undefined : String(value === '1' || value === 'true');
      default:
        // The string result of a formula, an error such as #N/A, or an ISO 8601 date.
        return filled(plainText(value));
    }
  }

  #sharedText(index: number): Cell {
    const text = this.#workbook.texts[index];
    if (text === undefined) throw this.#damaged();
    return filled(text);
  }

  #number(written: string): Cell {
    const value = Number(written);
    if (!Number.isFinite(value)) throw this.#damaged();
    const text = numberText(written, value);
    const shown = this.#workbook.styles[this.#style] ?? 'number';
    if (shown === 'number') return { kind: 'number', text };
    const formatted =
      typeof shown === 'object'
        ? maskedText(text, shown.mask)
        : momentOf(value, shown, this.#workbook.is1904);
    return formatted ?? { kind: 'number', text };
  }

  #damaged(): ImportError {
    return new ImportError(
      `the cell in column ${this.#column + 1} cannot be read; the workbook is damaged`,
      { line: this.#line, value: this.#value },
    );
  }
}

/**
 * Formats a cell's number without floating-point noise. Integers keep all their digits, because programs write ids that
 * exceed Excel's precision.
 */
function numberText(written: string, value: number): string {
  if (/^-?[1-9]\d*(?:\.0+)?$/.test(written)) return written.replace(/\..*/, '');
  if (Number.isSafeInteger(value)) return String(value);
  const rounded = String(Number(value.toPrecision(DIGITS)));
  return significantDigits(rounded).length <= ROUND_DIGITS_MAX ? rounded : String(value);
}

/**
 * Trims a cell's text, because surrounding spaces are invisible in a spreadsheet. Returns undefined if nothing remains.
 */
function filled(text: string): Cell {
  const seen = text.trim();
  return seen === '' ? undefined : seen;
}

/** Returns the zero-based column of a cell reference: 27 for `AB12`. */
function columnOf(place: string): number {
  let column = 0;
  for (const letter of /^\D{0,4}/.exec(place)?.[0].toUpperCase() ?? '')
    column = column * 26 + letter.charCodeAt(0) - 64;
  return column - 1;
}
