/** Assembles a workbook string from its rich-text runs. Phonetic annotations (`rPh`) are left out. */

/** Matches the `_xHHHH_` escapes that Excel uses for characters that XML does not allow. */
const ESCAPED = /_x([0-9a-f]{4})_/gi;

export class TextCollector {
  #text = '';
  #isText = false;
  #isPhonetic = false;

  open(tag: string): void {
    if (tag === 'rPh') this.#isPhonetic = true;
    if (tag === 't') this.#isText = !this.#isPhonetic;
  }

  add(text: string): void {
    if (this.#isText) this.#text += text;
  }

  close(tag: string): void {
    if (tag === 'rPh') this.#isPhonetic = false;
    if (tag === 't') this.#isText = false;
  }

  take(): string {
    const text = this.#text;
    this.#text = '';
    return plainText(text);
  }
}

export function plainText(text: string): string {
  const characters = text.replace(ESCAPED, (_, code: string) =>
    String.fromCharCode(Number.parseInt(code, 16)),
  );
  return characters.replace(/\r\n?/g, '\n');
}
