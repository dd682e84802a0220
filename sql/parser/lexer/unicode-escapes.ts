/**
 * Decodes Unicode code point escapes: `\XXXX` and `\+XXXXXX` in U&'' strings (section 4.1.2.3 of PostgreSQL's manual),
 * and also `\uXXXX` and `\UXXXXXXXX` in `unistr()`. Two consecutive surrogates form one character.
 */

export interface UnicodeProblem {
  readonly kind: 'escape' | 'value' | 'pair';
  /** Offset of the problem in the raw text. */
  readonly at: number;
  readonly digits: string;
}

const SHORT = /^(?:([\da-fA-F]{4})|\+([\da-fA-F]{6}))/;
const LONG = /^(?:([\da-fA-F]{4})|\+([\da-fA-F]{6})|u([\da-fA-F]{4})|U([\da-fA-F]{8}))/;

/** Returns the decoded text, or the first problem in it. `escape` is the character that starts an escape. */
export function decodeUnicode(
  raw: string,
  escape: string,
  forms: 'literal' | 'function' = 'literal',
): string | UnicodeProblem {
  const pattern = forms === 'literal' ? SHORT : LONG;
  let out = '';
  let high = 0;
  let at = 0;
  while (at < raw.length) {
    const next = raw.indexOf(escape, at);
    const plainEnd = next < 0 ? raw.length : next;
    const isDoubled = raw.charAt(next + 1) === escape;
    if (plainEnd > at || isDoubled) {
      if (high !== 0) return { kind: 'pair', at, digits: '' };
      const end = next >= 0 && isDoubled ? next + 1 : plainEnd;
      out += raw.slice(at, end);
      at = end === plainEnd ? end : end + 1;
      continue;
    }
    const match = pattern.exec(raw.slice(at + 1, at + 10));
    if (match === null) return { kind: 'escape', at, digits: '' };
    const digits = match.slice(1).join('');
    const code = parseInt(digits, 16);
    if (code === 0 || code > 0x10ffff) return { kind: 'value', at, digits };
    const isLow = code >= 0xdc00 && code <= 0xdfff;
    if (isLow !== (high !== 0)) return { kind: 'pair', at, digits };
    if (isLow) out += String.fromCharCode(high, code);
    else if (code < 0xd800 || code > 0xdbff) out += String.fromCodePoint(code);
    high = code >= 0xd800 && code <= 0xdbff ? code : 0;
    at += 1 + match[0].length;
  }
  return high === 0 ? out : { kind: 'pair', at, digits: '' };
}
