/**
 * Finds the statements and backslash commands in a script, by the rules of psql. It is given one line at a time, as a
 * string with one character per byte, so it works with every encoding in which bytes below 128 are ASCII.
 */

export interface ScriptItem {
  readonly kind: 'statement' | 'backslash';
  /** One character per byte. */
  readonly text: string;
  /** The line on which the text begins. */
  readonly line: number;
}

const WORD = String.raw`[a-z_\x80-\xff][\w$\x80-\xff]*`;
const DOLLAR_QUOTE = String.raw`\$(?:[a-z_\x80-\xff][\w\x80-\xff]*)?\$`;
const TOKEN = new RegExp(
  String.raw`--[^\r\n]*|/\*|e'|${DOLLAR_QUOTE}|${WORD}|\d+|[^ \t\r\n\f\v]`,
  'gi',
);
const ROUTINE = /^create (?:or replace )?(?:function|procedure) /;
const LEADING_WORDS = 4;

export class StatementSplitter {
  /** The session's `standard_conforming_strings`. A script may change it between statements. */
  hasStandardStrings = true;
  /** The earlier lines of the current statement. */
  #text = '';
  /** The line on which the current statement begins. Undefined between statements. */
  #line: number | undefined;
  #hasTokens = false;
  /** The delimiter that ends the open string or quoted name. */
  #quote: string | undefined;
  #hasEscapes = false;
  #commentDepth = 0;
  #parenDepth = 0;
  /** The depth of `BEGIN ATOMIC ... END` and `CASE ... END` in the definition of a routine. */
  #blockDepth = 0;
  #leadingWords = '';
  #wordCount = 0;

  /** The number of bytes of the unfinished statement. It is 0 between statements. */
  get pendingBytes(): number {
    return this.#text.length;
  }

  /** True inside a string, a quoted name or a comment, where a backslash starts no command. */
  get isQuoted(): boolean {
    return this.#quote !== undefined || this.#commentDepth > 0;
  }

  /** Yields the items that end on this line. `text` includes the line break. */
  *push(text: string, line: number): Generator<ScriptItem> {
    let start = 0;
    for (let at = this.#skipQuoted(text, 0); at < text.length; at = this.#skipQuoted(text, at)) {
      TOKEN.lastIndex = at;
      const match = TOKEN.exec(text);
      if (match === null) break;
      const [token] = match;
      at = match.index + token.length;
      if (token.startsWith('--')) continue;
      if (token === '\\') {
        if (this.#line !== undefined) this.#text += `${text.slice(start, match.index)}\n`;
        yield { kind: 'backslash', text: text.slice(match.index).replace(/\r?\n$/, ''), line };
        return;
      }
      if (this.#line === undefined) [this.#line, start] = [line, match.index];
      if (token === ';' && this.#parenDepth === 0 && this.#blockDepth === 0) {
        this.#text += text.slice(start, at);
        yield* this.finish();
      } else this.#onToken(token.toLowerCase(), token);
    }
    if (this.#line !== undefined) this.#text += text.slice(start);
  }

  /** Ends the current statement, and returns it unless it contains only complete comments. */
  finish(): readonly ScriptItem[] {
    const isEmpty = !this.#hasTokens && this.#commentDepth === 0;
    const text = this.#text.replace(/\r?\n$/, '');
    const items = isEmpty ? [] : [{ kind: 'statement', text, line: this.#line ?? 0 } as const];
    this.#text = this.#leadingWords = '';
    this.#line = this.#quote = undefined;
    this.#hasTokens = false;
    this.#commentDepth = this.#parenDepth = this.#blockDepth = this.#wordCount = 0;
    return items;
  }

  #onToken(lowered: string, token: string): void {
    if (token === '/*') {
      this.#commentDepth = 1;
      return;
    }
    this.#hasTokens = true;
    if (token === '(') this.#parenDepth++;
    else if (token === ')') this.#parenDepth = Math.max(0, this.#parenDepth - 1);
    else if (/^(?:e?'|"|\$.*\$)$/s.test(lowered)) {
      this.#quote = lowered === "e'" ? "'" : token;
      this.#hasEscapes = lowered === "e'" || (token === "'" && !this.hasStandardStrings);
    } else if (/^[a-z]/.test(lowered)) this.#onWord(lowered);
  }

  #onWord(word: string): void {
    if (this.#wordCount++ < LEADING_WORDS) this.#leadingWords += `${word} `;
    if (this.#parenDepth > 0 || !ROUTINE.test(this.#leadingWords)) return;
    if (word === 'begin' || (word === 'case' && this.#blockDepth > 0)) this.#blockDepth++;
    else if (word === 'end' && this.#blockDepth > 0) this.#blockDepth--;
  }

  /** Returns the position after the open string or comment, or the end of the line if it continues. */
  #skipQuoted(text: string, from: number): number {
    if (this.#commentDepth > 0) return this.#skipComment(text, from);
    const quote = this.#quote;
    if (quote === undefined) return from;
    const end = this.#hasEscapes ? endOfEscapedString(text, from) : text.indexOf(quote, from);
    if (end === -1) return text.length;
    this.#quote = undefined;
    return end + quote.length;
  }

  #skipComment(text: string, from: number): number {
    const marks = /\/\*|\*\//g;
    marks.lastIndex = from;
    for (let mark = marks.exec(text); mark !== null; mark = marks.exec(text)) {
      this.#commentDepth += mark[0] === '/*' ? 1 : -1;
      if (this.#commentDepth === 0) return marks.lastIndex;
    }
    return text.length;
  }
}

function endOfEscapedString(text: string, from: number): number {
  for (let at = from; at < text.length; at++) {
    if (text[at] === '\\' || text.startsWith("''", at)) at++;
    else if (text[at] === "'") return at;
  }
  return -1;
}
